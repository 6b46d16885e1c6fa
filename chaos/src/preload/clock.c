/* Adds CHAOS_CLOCK_SECONDS to the wall clock. Time namespaces move only the monotonic clocks. */

#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = syscall(SYS_clock_gettime, clock, time);
    const char *offset = clock == CLOCK_REALTIME ? getenv("CHAOS_CLOCK_SECONDS") : NULL;
    if (result == 0 && offset) time->tv_sec += atol(offset);
    return result;
}
