#define _GNU_SOURCE
#include "layers.h"

#include "cmdline.h"
#include "grow.h"
#include "handles.h"
#include "little.h"
#include "modules.h"
#include "options.h"
#include "window.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/blkpg.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { VERSION = 1, VERSION_AT = 8, CHECKSUM_AT = 12, WRITABLE_AT = 16, COUNT_AT = 24, HEADER_BYTES = 32, ENTRY_BYTES = 80 };
enum { MAX_LAYERS = 128, WRITABLE_PARTITION = 1, FIRST_LAYER_PARTITION = 2, UUID_AT = 1024 + 48, UUID_BYTES = 16 };
enum { PATH_BYTES = 256, LIST_BYTES = 4 * MAX_LAYERS + 1 };
/* From linux/mount.h, which conflicts with sys/mount.h in some C libraries. */
enum { CLOSE_ON_EXEC = 1, SET_FLAG = 0, SET_STRING = 1, CREATE = 6, RECONFIGURE = 7 };

struct table {
    int count;
    uint64_t writable;
    struct {
        uint64_t offset;
        uint64_t size;
    } layers[MAX_LAYERS];
};

/* The mounts are below this directory of the initramfs. Relative names keep the overlay's options within one page. */
static const char directory[] = "/layers";

const char *layers_disk(void) {
    const char *type = cmdline_word("stardust.rootfstype");
    return type != NULL && strcmp(type, "layers") == 0 ? cmdline_word("stardust.root") : NULL;
}

static uint32_t crc32(const uint8_t *bytes, size_t length) {
    uint32_t crc = UINT32_MAX;
    for (size_t i = 0; i < length; i++) {
        crc ^= bytes[i];
        for (int bit = 0; bit < 8; bit++) {
            crc = crc >> 1 ^ ((crc & 1) != 0 ? 0xedb88320 : 0);
        }
    }
    return ~crc;
}

/* The kernel checks the positions when they become partitions. */
static bool read_table(int disk, struct table *table) {
    uint8_t bytes[HEADER_BYTES + MAX_LAYERS * ENTRY_BYTES];
    if (pread(disk, bytes, sizeof bytes, 0) != sizeof bytes) {
        return false;
    }
    uint64_t count = little_read(bytes + COUNT_AT, 8);
    if (memcmp(bytes, "STSDLAYR", 8) != 0 || little32(bytes + VERSION_AT) != VERSION || count < 1 || count > MAX_LAYERS
        || little32(bytes + CHECKSUM_AT) != crc32(bytes + WRITABLE_AT, HEADER_BYTES - WRITABLE_AT + count * ENTRY_BYTES)) {
        errno = EBADMSG;
        return false;
    }
    table->count = (int)count;
    table->writable = little_read(bytes + WRITABLE_AT, 8);
    for (int i = 0; i < table->count; i++) {
        table->layers[i].offset = little_read(bytes + HEADER_BYTES + i * ENTRY_BYTES, 8);
        table->layers[i].size = little_read(bytes + HEADER_BYTES + i * ENTRY_BYTES + 8, 8);
    }
    return true;
}

/* The result is valid until the next call. */
static const char *partition_path(const char *device, int number) {
    static char path[PATH_BYTES];
    snprintf(path, sizeof path, "%s%s%d", device, isdigit((unsigned char)device[strlen(device) - 1]) ? "p" : "", number);
    return path;
}

static bool set_partition(int device, int operation, int number, uint64_t offset, uint64_t size) {
    struct blkpg_partition partition = {.start = (long long)offset, .length = (long long)size, .pno = number};
    struct blkpg_ioctl_arg request = {.op = operation, .datalen = sizeof partition, .data = &partition};
    return ioctl(device, BLKPG, &request) == 0;
}

/* Reads the table, and adds or resizes the partition of the writable file system. */
static bool set_writable_partition(int operation, struct table *table) {
    uint64_t bytes;
    int disk = open(layers_disk(), O_RDONLY | O_CLOEXEC);
    if (disk < 0) {
        return false;
    }
    bool good = read_table(disk, table) && ioctl(disk, BLKGETSIZE64, &bytes) == 0
        && set_partition(disk, operation, WRITABLE_PARTITION, table->writable, bytes - table->writable);
    close(disk);
    return good;
}

static bool report(const char *step, const char *device) {
    dprintf(2, "stardust-agent: cannot %s %s: %m\n", step, device);
    return false;
}

/*
 * Mounts the layers of a device, and lists their directories from the top down, each after a colon. A repeated layer counts
 * only at its highest position. That shows the same files, and overlayfs needs distinct UUIDs to keep hard links.
 */
static bool mount_layers(const struct table *table, const char *device, const char *options, char list[LIST_BYTES]) {
    uint8_t uuids[MAX_LAYERS][UUID_BYTES];
    int fd = open(device, O_RDONLY | O_CLOEXEC);
    bool good = fd >= 0 || report("open", device);
    *list = 0;
    for (int i = table->count - 1; good && i >= 0; i--) {
        good = pread(fd, uuids[i], UUID_BYTES, (off_t)(table->layers[i].offset + UUID_AT)) == UUID_BYTES || report("read", device);
        bool repeated = false;
        for (int higher = i + 1; good && higher < table->count; higher++) {
            repeated |= memcmp(uuids[i], uuids[higher], UUID_BYTES) == 0;
        }
        if (good && !repeated) {
            const char *partition = partition_path(device, FIRST_LAYER_PARTITION + i);
            char *entry = list + strlen(list);
            sprintf(entry, ":%d", i + 1);
            mkdir(entry + 1, 0755);
            good = (set_partition(fd, BLKPG_ADD_PARTITION, FIRST_LAYER_PARTITION + i, table->layers[i].offset, table->layers[i].size)
                    && mount(partition, entry + 1, "erofs", MS_RDONLY, options) == 0)
                || report("mount the erofs layer", partition);
        }
    }
    close(fd);
    return good;
}

bool layers_mount(const char *target, unsigned long flags, const char *options) {
    const char *disk = layers_disk();
    struct table table;
    char lower[LIST_BYTES];
    char text[OPTIONS_BYTES + LIST_BYTES + PATH_BYTES];
    modules_for_filesystem("ext4");
    modules_for_filesystem("erofs");
    modules_for_filesystem("overlay");
    if (!set_writable_partition(BLKPG_ADD_PARTITION, &table)) {
        return report("use the layer table of", disk);
    }
    /* An overlay does not support fstrim, so deleted blocks are discarded at once. */
    snprintf(text, sizeof text, "discard,%s", options);
    if (mkdir(directory, 0755) < 0 || chdir(directory) < 0 || mkdir("disk", 0755) < 0
        || mount(partition_path(disk, WRITABLE_PARTITION), "disk", "ext4", flags, text) < 0) {
        return report("mount the writable file system of", disk);
    }
    char window[PATH_BYTES];
    bool mapped = window_find(window, sizeof window) && mount_layers(&table, window, "dax", lower);
    if (!mapped && !mount_layers(&table, disk, "", lower)) {
        return false;
    }
    char top[PATH_BYTES];
    snprintf(top, sizeof top, "%d", table.count);
    /* xino would give the image's files inode numbers of 64 bits, on which stat and readdir fail in 32-bit programs. */
    if ((flags & MS_RDONLY) != 0) {
        snprintf(text, sizeof text, "lowerdir=disk/upper%s,redirect_dir=follow,xino=off,metacopy=off", lower);
    } else if (!handles_convert(top)) {
        return report("convert the file handles of another kernel on", disk);
    } else {
        snprintf(text, sizeof text, "lowerdir=%s,upperdir=disk/upper,workdir=disk/work,redirect_dir=on,index=on,xino=off,metacopy=off",
                 lower + 1);
    }
    return (mount("overlay", target, "overlay", flags, text) == 0 && chdir("/") == 0) || report("mount the overlay of", disk);
}

/* Another mount of the device shares the first one's superblock. It is never attached, so it ends with its descriptor. */
int layers_open_writable(void) {
    int context = (int)syscall(SYS_fsopen, "ext4", CLOSE_ON_EXEC);
    bool found = context >= 0
        && syscall(SYS_fsconfig, context, SET_STRING, "source", partition_path(layers_disk(), WRITABLE_PARTITION), 0) == 0
        && syscall(SYS_fsconfig, context, CREATE, NULL, NULL, 0) == 0;
    int mounted = found ? (int)syscall(SYS_fsmount, context, CLOSE_ON_EXEC, 0) : -1;
    int root = mounted < 0 ? -1 : openat(mounted, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    /* These errors mean that the first mount, or the disk, is read-only. */
    int error = errno == EBUSY || errno == EACCES ? EROFS : errno;
    close(mounted);
    close(context);
    errno = error;
    return root;
}

int layers_grow(void) {
    struct table table;
    char path[PATH_BYTES];
    int root = set_writable_partition(BLKPG_RESIZE_PARTITION, &table) ? layers_open_writable() : -1;
    if (root < 0) {
        return errno;
    }
    snprintf(path, sizeof path, "/proc/self/fd/%d", root);
    int error = grow(partition_path(layers_disk(), WRITABLE_PARTITION), path);
    close(root);
    return error;
}

void layers_end(void) {
    int root = layers_disk() == NULL ? -1 : layers_open_writable();
    if (root < 0) {
        return;
    }
    int context = (int)syscall(SYS_fspick, root, ".", CLOSE_ON_EXEC);
    if (context < 0 || syscall(SYS_fsconfig, context, SET_FLAG, "ro", NULL, 0) < 0
        || syscall(SYS_fsconfig, context, RECONFIGURE, NULL, NULL, 0) < 0) {
        report("stop writing to", layers_disk());
    }
    close(context);
    close(root);
}
