/* A disk that fails, without root: preloaded, it refuses writes to regular files other than the log while one of two files exists, and adds a
 * byte to that file for each refusal.
 *
 *   DISK_BROKEN  while this file exists, writes, truncations and syncs fail with EIO
 *   DISK_FULL    while this one does, writes fail with ENOSPC,
 *   DISK_SPARED  but for those to this file, which stands for one that has its blocks already
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

static int strikes(const char *variable, int error) {
  const char *path = getenv(variable);
  int tally = path ? open(path, O_WRONLY | O_APPEND | O_CLOEXEC) : -1;
  if (tally < 0) return 0;
  syscall(SYS_write, tally, ".", 1);
  close(tally);
  errno = error;
  return 1;
}

static int is_spared(const struct stat *file) {
  const char *path = getenv("DISK_SPARED");
  struct stat spared;
  return path && stat(path, &spared) == 0 && spared.st_dev == file->st_dev && spared.st_ino == file->st_ino;
}

static int is_refused(int fd, int needs_space) {
  struct stat file;
  if (fd <= STDERR_FILENO || fstat(fd, &file) != 0 || !S_ISREG(file.st_mode)) return 0;
  return strikes("DISK_BROKEN", EIO) || (needs_space && !is_spared(&file) && strikes("DISK_FULL", ENOSPC));
}

#define GUARD(type, name, needs_space, parameters, arguments) \
  type name parameters {                                      \
    static type(*real) parameters;                            \
    if (!real) real = dlsym(RTLD_NEXT, #name);                \
    return is_refused(fd, needs_space) ? -1 : real arguments; \
  }

GUARD(ssize_t, write, 1, (int fd, const void *bytes, size_t size), (fd, bytes, size))
GUARD(ssize_t, writev, 1, (int fd, const struct iovec *parts, int count), (fd, parts, count))
GUARD(ssize_t, pwrite64, 1, (int fd, const void *bytes, size_t size, off64_t at), (fd, bytes, size, at))
GUARD(int, ftruncate64, 0, (int fd, off64_t size), (fd, size))
GUARD(int, fsync, 0, (int fd), (fd))
GUARD(int, fdatasync, 0, (int fd), (fd))
