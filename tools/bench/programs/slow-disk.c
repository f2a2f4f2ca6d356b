/*
 * A preload library for Linux that delays and counts the reads of all files below one folder.
 *
 * SLOW_DISK_ROOT names the folder, without symbolic links. SLOW_DISK_STATE names a file that holds a `struct state`. All processes
 * map this file, so the bench can change the delay and read the counts while they run.
 *
 * Only the calling thread sleeps. So reads of several threads overlap, as on a disk with a deep queue.
 */
#undef _FORTIFY_SOURCE
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

/* src/measurement/slow-disk.ts knows this layout. */
struct state {
  _Atomic uint64_t delay_us;
  _Atomic uint64_t reads;
  _Atomic uint64_t bytes;
};

static struct state *state;
static char root[PATH_MAX];
static size_t root_length;

/* Ends a process that cannot be slowed down, because its figures would be wrong. */
__attribute__((constructor)) static void start(void) {
  const char *folder = getenv("SLOW_DISK_ROOT");
  const char *path = getenv("SLOW_DISK_STATE");
  int file = folder && path ? open(path, O_RDWR | O_CLOEXEC) : -1;
  void *mapped = mmap(NULL, sizeof *state, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (mapped == MAP_FAILED) {
    fputs("slow-disk: SLOW_DISK_ROOT must name a folder, and SLOW_DISK_STATE a writable file\n", stderr);
    _exit(1);
  }
  close(file);
  root_length = (size_t)snprintf(root, sizeof root, "%s/", folder);
  state = mapped;
}

/* Asks the kernel at every read, because a table of descriptors would have to follow every way to open and close one. */
static int is_below_root(int descriptor) {
  struct stat facts;
  if (fstat(descriptor, &facts) != 0 || !S_ISREG(facts.st_mode)) return 0;
  char link[32], path[PATH_MAX];
  snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
  ssize_t length = readlink(link, path, sizeof path);
  return length > (ssize_t)root_length && memcmp(path, root, root_length) == 0;
}

/* A read that failed, or that found the end of the file, has not reached the disk. */
static ssize_t after_read(int descriptor, ssize_t count) {
  if (count <= 0 || !state || !is_below_root(descriptor)) return count;
  state->reads += 1;
  state->bytes += (uint64_t)count;
  uint64_t delay_us = state->delay_us;
  struct timespec left = {(time_t)(delay_us / 1000000), (long)(delay_us % 1000000) * 1000};
  while (delay_us > 0 && clock_nanosleep(CLOCK_MONOTONIC, 0, &left, &left) == EINTR) {}
  return count;
}

#define UNPACK(...) __VA_ARGS__
#define SLOW_DOWN(name, parameters, arguments)                          \
  ssize_t name(int descriptor, UNPACK parameters) {                     \
    static __typeof__(name) *_Atomic real;                              \
    if (!real) real = (__typeof__(name) *)dlsym(RTLD_NEXT, #name);      \
    return after_read(descriptor, real(descriptor, UNPACK arguments));  \
  }

SLOW_DOWN(read, (void *into, size_t size), (into, size))
SLOW_DOWN(pread, (void *into, size_t size, off_t at), (into, size, at))
SLOW_DOWN(pread64, (void *into, size_t size, off64_t at), (into, size, at))
SLOW_DOWN(readv, (const struct iovec *into, int count), (into, count))
SLOW_DOWN(preadv, (const struct iovec *into, int count, off_t at), (into, count, at))
SLOW_DOWN(preadv64, (const struct iovec *into, int count, off64_t at), (into, count, at))
SLOW_DOWN(preadv2, (const struct iovec *into, int count, off_t at, int flags), (into, count, at, flags))
SLOW_DOWN(preadv64v2, (const struct iovec *into, int count, off64_t at, int flags), (into, count, at, flags))
/* Programs that were compiled with _FORTIFY_SOURCE call these. */
SLOW_DOWN(__read_chk, (void *into, size_t size, size_t room), (into, size, room))
SLOW_DOWN(__pread_chk, (void *into, size_t size, off_t at, size_t room), (into, size, at, room))
SLOW_DOWN(__pread64_chk, (void *into, size_t size, off64_t at, size_t room), (into, size, at, room))
