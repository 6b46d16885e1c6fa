/* Makes every sync wait while the file that CHAOS_HUNG_FILE names exists. A frozen file system would also stop other
 * writes, but its processes cannot be killed, so a failed run would leave them behind. */

#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static int after_the_fault(long call, int file) {
    const char *flag = getenv("CHAOS_HUNG_FILE");
    while (flag && access(flag, F_OK) == 0) usleep(100000);
    return syscall(call, file);
}

int fsync(int file) { return after_the_fault(SYS_fsync, file); }
int fdatasync(int file) { return after_the_fault(SYS_fdatasync, file); }
int syncfs(int file) { return after_the_fault(SYS_syncfs, file); }
