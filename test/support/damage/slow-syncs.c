// For LD_PRELOAD. While the file SLOW_SYNCS holds "MS TEXT", each sync of a path that contains TEXT takes MS longer.
// So does each write with O_DSYNC, and each pwrite to the signing number's file, as on a frozen file system.
// Removing the file ends the delay at once.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void delay(int fd, const char *only) {
  const char *order = getenv("SLOW_SYNCS");
  FILE *file = fopen(order, "r");
  if (file == nullptr) return;
  char text[256], link[64], path[4096] = {};
  int ms, count = fscanf(file, "%d %255s", &ms, text);
  fclose(file);
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  if (count != 2 || readlink(link, path, sizeof path - 1) < 0 || !strstr(path, text) || !strstr(path, only)) return;
  for (; ms > 0 && access(order, F_OK) == 0; ms -= 20) usleep(20000);
}

int fsync(int fd) {
  delay(fd, "");
  return ((int (*)(int))dlsym(RTLD_NEXT, "fsync"))(fd);
}

int fdatasync(int fd) {
  delay(fd, "");
  return ((int (*)(int))dlsym(RTLD_NEXT, "fdatasync"))(fd);
}

ssize_t write(int fd, const void *bytes, size_t count) {
  int flags = fcntl(fd, F_GETFL);
  if (flags != -1 && flags & O_DSYNC) delay(fd, "");
  return ((typeof(&write))dlsym(RTLD_NEXT, "write"))(fd, bytes, count);
}

ssize_t pwrite64(int fd, const void *bytes, size_t count, off64_t at) {
  delay(fd, "signing-number");
  return ((typeof(&pwrite64))dlsym(RTLD_NEXT, "pwrite64"))(fd, bytes, count, at);
}
