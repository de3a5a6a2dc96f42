/* Mounts the persistent file system, and a directory with the command, the library and the service's socket. */
#define _GNU_SOURCE
#include "internal.h"

#include "../folders.h"
#include "../grow.h"
#include "../mounts.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/sendfile.h>
#include <unistd.h>

enum { DEVICE_POLLS = 300, POLL_MS = 10, PATH_BYTES = 64, TEXT_BYTES = 320, OPEN_TREE = 428, CLONE_TREE = 1 };

/* File data bypasses the page cache. With these flags the metadata does too, so a panic loses no file. */
enum { MOUNT_FLAGS = MS_NOSUID | MS_NODEV | MS_NOATIME | MS_SYNCHRONOUS | MS_DIRSYNC };

__asm__(".pushsection .rodata\n"
        "library_header: .incbin \"library/stardust_memory.h\"\n.byte 0\n"
        "library_source: .incbin \"library/stardust_memory.c\"\n.byte 0\n"
        ".popsection");
extern const char library_header[], library_source[];

int setup_write(const char *path, int64_t number) {
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    int error = fd < 0 || dprintf(fd, "%ld", number) < 0 ? errno : 0;
    close(fd);
    return error;
}

static const char *problem(const char *cause, const char *remedy) {
    static char text[TEXT_BYTES];
    snprintf(text, sizeof text, "%s (%m). %s", cause, remedy);
    return text;
}

/* The driver creates the device in the background. */
static const char *await_device(void) {
    if (access("/sys/bus/nd/drivers/nd_pmem", F_OK) < 0 || access("/sys/bus/platform/drivers/e820_pmem", F_OK) < 0) {
        return "the guest's kernel lacks the modules nd_e820 and nd_pmem. Import the kernel with its modules"
               " ('stardust kernel import'), or install them in the image";
    }
    /* This read waits for the driver. The loop is for a /dev that udev or mdev fills. */
    char done;
    int fd = open("/sys/bus/nd/devices/ndbus0/wait_probe", O_RDONLY | O_CLOEXEC);
    int first_poll = read(fd, &done, 1) == 1 ? 0 : DEVICE_POLLS;
    close(fd);
    for (int polls = first_poll; (fd = open(PERSISTENT_DEVICE, O_RDONLY | O_CLOEXEC)) < 0; polls++) {
        if (polls == DEVICE_POLLS) {
            return "the guest's kernel did not create " PERSISTENT_DEVICE ". Use a kernel with CONFIG_ZONE_DEVICE, and remove"
                   " mem= and memmap= from its arguments";
        }
        poll(NULL, 0, POLL_MS);
    }
    close(fd);
    return NULL;
}

static bool write_text(const char *path, const char *text) {
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    bool written = fd >= 0 && dprintf(fd, "%s", text) > 0;
    return fd >= 0 && close(fd) == 0 && written;
}

/* The command is a copy of the agent, because only root can reach the agent's own file. */
static bool install_command(void) {
    static const char path[] = PERSISTENT_TOOLS "/" PERSISTENT_COMMAND;
    static const char *const links[] = {"/usr/local/bin/" PERSISTENT_COMMAND, "/usr/bin/" PERSISTENT_COMMAND, "/bin/" PERSISTENT_COMMAND};
    /* The link is for logins and services, whose PATH the agent does not set. A read-only root gets none. */
    for (size_t i = 0; i < sizeof links / sizeof *links; i++) {
        if (symlink(path, links[i]) == 0 || errno == EEXIST) {
            break;
        }
    }
    int from = open("/proc/self/exe", O_RDONLY | O_CLOEXEC);
    int to = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0755);
    ssize_t n;
    do {
        n = sendfile(to, from, NULL, INT_MAX);
    } while (n > 0);
    close(from);
    close(to);
    return n == 0;
}

/* The tools have their own tmpfs, because /run may be mounted with noexec. */
static bool mount_tools(void) {
    if (!folders_make(PERSISTENT_TOOLS) && errno == EROFS) {
        mounts_run();
    }
    return folders_make(PERSISTENT_TOOLS) && mount("tmpfs", PERSISTENT_TOOLS, "tmpfs", MS_NOSUID | MS_NODEV, "mode=0755") == 0
        && install_command() && write_text(PERSISTENT_TOOLS "/stardust_memory.h", library_header)
        && write_text(PERSISTENT_TOOLS "/stardust_memory.c", library_source);
}

const char *setup_mount(void) {
    const char *wrong = await_device();
    if (wrong != NULL) {
        return wrong;
    }
    if (!mount_tools() || !folders_make(PERSISTENT_DIRECTORY)) {
        return problem("cannot write to /run", "Use an image that has this directory");
    }
    /* The host reads the memory through the same CPU caches, so fsync need not flush them. */
    setup_write("/sys/block/pmem0/dax/write_cache", 0);
    if (mount(PERSISTENT_DEVICE, PERSISTENT_DIRECTORY, "ext4", MOUNT_FLAGS, "dax,commit=1,max_batch_time=0,noinit_itable") < 0) {
        return problem("the guest's kernel rejects the file system",
                       "Use a kernel with ext4 and CONFIG_FS_DAX. If the file system is damaged, run 'stardust memory rollback'"
                       " or 'stardust reset'");
    }
    grow_leaving(PERSISTENT_DEVICE, PERSISTENT_DIRECTORY, CONTROL_BYTES);
    if (access(PERSISTENT_DIRECTORY "/" PERSISTENT_RANGES, F_OK) < 0) {
        chmod(PERSISTENT_DIRECTORY, 01777);
        rmdir(PERSISTENT_DIRECTORY "/lost+found");
        mkdir(PERSISTENT_DIRECTORY "/" PERSISTENT_RANGES, 0755);
    }
    return NULL;
}

void setup_unmount(void) {
    umount2(PERSISTENT_DIRECTORY, MNT_DETACH);
    umount2(PERSISTENT_TOOLS, MNT_DETACH);
}

int setup_open(const char *path) {
    int copy = (int)syscall(OPEN_TREE, AT_FDCWD, path, CLONE_TREE | O_CLOEXEC);
    /* Linux before 5.2 cannot copy a mount. */
    int fd = openat(copy, copy < 0 ? path : ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    close(copy);
    return fd;
}

static void move_up(int covered, const char *path) {
    char from[PATH_BYTES];
    snprintf(from, sizeof from, "/proc/self/fd/%d/%s", covered, path + sizeof "/run");
    if (folders_make(path) && mount(from, path, NULL, MS_BIND, NULL) == 0) {
        umount2(from, MNT_DETACH);
    }
}

void setup_follow_run(void) {
    static int run = -1;
    struct stat before, now;
    if (fstat(run, &before) == 0) {
        if (stat("/run", &now) < 0 || now.st_dev == before.st_dev) {
            return;
        }
        move_up(run, PERSISTENT_TOOLS);
        move_up(run, PERSISTENT_DIRECTORY);
        close(run);
    }
    run = open("/run", O_PATH | O_CLOEXEC);
}

bool setup_is_mounted(void) {
    struct stat run, directory;
    return stat("/run", &run) == 0 && stat(PERSISTENT_DIRECTORY, &directory) == 0 && run.st_dev != directory.st_dev;
}

bool setup_make_read_only(void) {
    return mount(NULL, PERSISTENT_DIRECTORY, NULL, MS_REMOUNT | MS_RDONLY | MOUNT_FLAGS, NULL) == 0 || errno != EBUSY;
}
