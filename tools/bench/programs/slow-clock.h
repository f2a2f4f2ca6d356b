/* What slow-clock.c tells a library that is preloaded before it. Times are in nanoseconds. */
#include <stdint.h>

enum { giga = 1000000000 };

struct moment {
  int64_t real, shown;
  /* The real time that one shown nanosecond takes now. */
  int64_t pace;
  /* The wall clock minus the monotonic clock. */
  int64_t wall_ahead;
};

struct moment slow_clock_now(void);
