/* Preloaded into a node. While the symbolic link $HUNG_LINK exists, calls on files below its target do not return. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void by_path(long argument) {
  char target[4096];
  for (;;) {
    ssize_t length = readlink(getenv("HUNG_LINK"), target, sizeof target);
    if (length <= 0 || strncmp((const char *)argument, target, length) != 0) return;
    usleep(50000);
  }
}

static void by_descriptor(long argument) {
  char name[64], path[4096] = {0};
  if (access(getenv("HUNG_LINK"), F_OK) != 0) return;
  snprintf(name, sizeof name, "/proc/self/fd/%d", (int)argument);
  if (readlink(name, path, sizeof path - 1) > 0) by_path((long)path);
}

/* On 64-bit Linux, all of these take at most four arguments, in registers. */
#define HANG(call, wait)                                    \
  long hang_##call(long, long, long, long) __asm__(#call);  \
  long hang_##call(long a, long b, long c, long d) {        \
    static long (*next)(long, long, long, long);            \
    if (next == NULL) next = dlsym(RTLD_NEXT, #call);       \
    wait(a);                                                \
    return next(a, b, c, d);                                \
  }

HANG(fsync, by_descriptor)
HANG(fdatasync, by_descriptor)
HANG(write, by_descriptor)
HANG(pwrite64, by_descriptor)
HANG(pwritev, by_descriptor)
HANG(pwritev64, by_descriptor)
HANG(pread64, by_descriptor)
HANG(open64, by_path)
HANG(scandir64, by_path)
