// Preloaded into a process to make the C library fail with EIO, for LevelDB as well as Node. It counts the calls that
// open, read or list something below a directory named "database", and fails those numbered FAIL_FROM up to FAIL_TO.
// The process may change these variables at any time. FAILED_CALLS names a file that gets a line for each failure.
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#define REAL(name) ((typeof(name) *)dlsym(RTLD_NEXT, #name))

static int count;

static int fails(const char *call, const char *path) {
  if (!path || !strstr(path, "/database")) return 0;
  const char *from = getenv("FAIL_FROM");
  if (!from || !*from) return count = 0;
  int number = __sync_fetch_and_add(&count, 1);
  if (number < atoi(from) || number > atoi(getenv("FAIL_TO"))) return 0;
  int report = REAL(open)(getenv("FAILED_CALLS"), O_WRONLY | O_APPEND | O_CREAT, 0600);
  dprintf(report, "%s %s\n", call, path);
  close(report);
  return errno = EIO;
}

static int fails_on(const char *call, int descriptor) {
  char link[40], path[999] = "";
  sprintf(link, "/proc/self/fd/%d", descriptor);
  int before = errno, length = descriptor < 0 ? -1 : readlink(link, path, sizeof path - 1);
  errno = before;
  return length > 0 && fails(call, path);
}

int open64(const char *path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  int mode = va_arg(rest, int);
  va_end(rest);
  return fails("open", path) ? -1 : REAL(open64)(path, flags, mode);
}

FILE *fopen64(const char *path, const char *mode) { return fails("fopen", path) ? nullptr : REAL(fopen64)(path, mode); }

#undef fread_unlocked
size_t fread_unlocked(void *into, size_t size, size_t items, FILE *file) {
  return fails_on("fread", fileno(file)) ? 0 : REAL(fread_unlocked)(into, size, items, file);
}

ssize_t pread64(int descriptor, void *into, size_t size, off64_t at) {
  return fails_on("pread", descriptor) ? -1 : REAL(pread64)(descriptor, into, size, at);
}

int access(const char *path, int mode) { return fails("access", path) ? -1 : REAL(access)(path, mode); }

int __xstat64(int, const char *path, void *into) {
  return fails("stat", path) ? -1 : syscall(SYS_newfstatat, AT_FDCWD, path, into, 0);
}

DIR *opendir(const char *path) { return fails("opendir", path) ? nullptr : REAL(opendir)(path); }

struct dirent64 *readdir64(DIR *directory) {
  return fails_on("readdir", dirfd(directory)) ? nullptr : REAL(readdir64)(directory);
}

int scandir64(const char *path, struct dirent64 ***into, int (*filter)(const struct dirent64 *),
              int (*compare)(const struct dirent64 **, const struct dirent64 **)) {
  return fails("scandir", path) ? -1 : REAL(scandir64)(path, into, filter, compare);
}

// Node calls statx by its number.
long syscall(long number, ...) {
  static long (*real)(long, ...);
  if (!real) real = dlsym(RTLD_NEXT, "syscall");
  long a[6];
  va_list rest;
  va_start(rest, number);
  for (int at = 0; at < 6; at++) a[at] = va_arg(rest, long);
  va_end(rest);
  if (number == SYS_statx && fails("statx", (const char *)a[1])) return -1;
  return real(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}
