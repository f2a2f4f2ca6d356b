/*
 * A preload library for Linux that makes time pass more slowly during some periods.
 *
 * SLOW_CLOCK_STATE names a file that holds a `struct schedule`. All processes map this file, so they agree on the time. "Shown" times are
 * those that the programs see, and "real" times those of the kernel. Both count the nanoseconds of the monotonic clock.
 */
#define _GNU_SOURCE
#include "slow-clock.h"
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/futex.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

/* src/measurement/slow-clock.ts knows this layout. The first change slows the time down, the second ends that, and so on. */
static volatile const struct schedule { int64_t factor, changes, shown_at[]; } *schedule;
static __typeof__(clock_gettime) *next_gettime;
static __typeof__(epoll_pwait) *next_pwait;
static __typeof__(pthread_cond_timedwait) *next_timedwait;
static __typeof__(syscall) *next_syscall;
static int64_t wall_ahead;

static int64_t read_clock(clockid_t clock) {
  struct timespec time;
  next_gettime(clock, &time);
  return (int64_t)time.tv_sec * giga + time.tv_nsec;
}

/* Another library may ask for the time before this constructor has run. */
__attribute__((constructor)) static void start(void) {
  if (schedule) return;
  next_gettime = dlsym(RTLD_NEXT, "clock_gettime");
  next_pwait = dlsym(RTLD_NEXT, "epoll_pwait");
  next_timedwait = dlvsym(RTLD_NEXT, "pthread_cond_timedwait", "GLIBC_2.3.2") ?: dlsym(RTLD_NEXT, "pthread_cond_timedwait");
  next_syscall = dlsym(RTLD_NEXT, "syscall");
  wall_ahead = read_clock(CLOCK_REALTIME) - read_clock(CLOCK_MONOTONIC);
  schedule = mmap(NULL, 4096, PROT_READ, MAP_SHARED, open(getenv("SLOW_CLOCK_STATE") ?: "", O_RDONLY | O_CLOEXEC), 0);
  if (schedule == MAP_FAILED) abort();
}

struct moment slow_clock_now(void) {
  start();
  int64_t real = read_clock(CLOCK_MONOTONIC), left = real, shown = 0, pace = 1;
  for (int change = 0; change < schedule->changes && left >= (schedule->shown_at[change] - shown) * pace; change++) {
    left -= (schedule->shown_at[change] - shown) * pace;
    shown = schedule->shown_at[change];
    pace = change % 2 ? 1 : schedule->factor;
  }
  return (struct moment){real, shown + left / pace, pace, wall_ahead};
}

int clock_gettime(clockid_t clock, struct timespec *time) {
  int64_t ns = slow_clock_now().shown;
  if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE) ns += wall_ahead;
  else if (clock != CLOCK_MONOTONIC && clock != CLOCK_MONOTONIC_COARSE) return next_gettime(clock, time);
  *time = (struct timespec){ns / giga, ns % giga};
  return 0;
}

int gettimeofday(struct timeval *restrict time, void *restrict zone) {
  struct timespec wall;
  clock_gettime(CLOCK_REALTIME, &wall);
  *time = (struct timeval){wall.tv_sec, wall.tv_nsec / 1000};
  return 0;
}

int epoll_pwait(int poller, struct epoll_event *events, int room, int timeout_ms, const sigset_t *signals) {
  int64_t real_ms = timeout_ms * slow_clock_now().pace;
  return next_pwait(poller, events, room, real_ms < 0 ? -1 : real_ms > INT_MAX ? INT_MAX : real_ms, signals);
}

int epoll_wait(int poller, struct epoll_event *events, int room, int timeout_ms) {
  return epoll_pwait(poller, events, room, timeout_ms, NULL);
}

/* A deadline does not tell its clock, but only one on the wall clock can be as late as `wall_ahead`. */
static struct timespec real_deadline(const struct timespec *deadline) {
  struct moment at = slow_clock_now();
  double shown = (double)deadline->tv_sec * giga + deadline->tv_nsec, origin = shown > wall_ahead ? wall_ahead : 0;
  double real = origin + at.real + (shown - origin - at.shown) * at.pace;
  if (real < 0 || real >= INT64_MAX) return *deadline;
  return (struct timespec){(int64_t)real / giga, (int64_t)real % giga};
}

int pthread_cond_timedwait(pthread_cond_t *restrict condition, pthread_mutex_t *restrict lock, const struct timespec *restrict deadline) {
  struct timespec real = real_deadline(deadline);
  return next_timedwait(condition, lock, &real);
}

/* V8 waits on futexes without the C library's conditions. An untranslated deadline has always passed, so its thread would spin. */
long syscall(long number, ...) {
  start();
  long word[6];
  va_list words;
  va_start(words, number);
  for (int index = 0; index < 6; index++) word[index] = va_arg(words, long);
  va_end(words);
  struct timespec real;
  if (number == SYS_futex && (word[1] & FUTEX_CMD_MASK) == FUTEX_WAIT_BITSET && word[3]) {
    real = real_deadline((const struct timespec *)word[3]);
    word[3] = (long)&real;
  }
  return next_syscall(number, word[0], word[1], word[2], word[3], word[4], word[5]);
}
