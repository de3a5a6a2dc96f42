/* Mounts a container's file systems. All are id-mapped, so the owners on disk are the same as a VM would write. */
#include "shim.h"

#include "../agent/handles.h"

#include <linux/capability.h>
#include <linux/loop.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/wait.h>

#define RESIZE_EXT4 _IOW('f', 16, uint64_t)

/* The ext4 superblock, in 32-bit words. */
enum { SUPERBLOCK_AT = 1024, WORDS = 256, BLOCKS_LOW = 1, LOG_BLOCK_KIB = 6, MOUNT_TIME = 11, INCOMPATIBLE = 24, BLOCKS_HIGH = 84 };
enum { NEEDS_RECOVERY = 4 };

static int mapping, layers[MAX_ITEMS], directories[MAX_ITEMS];

static const char *path_of(int fd) { return text("/proc/self/fd/%d", fd); }

static const char *new_directory(const char *path) {
    must(mkdir(path, 0755), "create %s", path);
    return path;
}

/* Returns a mount that is not attached yet. */
static int mount_device(const char *type, int loop, bool read_only, const char *name) {
    int context = must(fsopen(type, FSOPEN_CLOEXEC), "use the %s driver of the host's kernel", type);
    int failed = fsconfig(context, FSCONFIG_SET_STRING, "source", path_of(loop), 0);
    failed |= fsconfig(context, FSCONFIG_SET_FLAG, read_only ? "ro" : "rw", NULL, 0);
    if (strcmp(type, "ext4") == 0) {
        /* A superblock could ask for a panic. Unused inode tables read as zeros already. */
        failed |= fsconfig(context, FSCONFIG_SET_STRING, "errors", "remount-ro", 0);
        failed |= fsconfig(context, FSCONFIG_SET_FLAG, "noinit_itable", NULL, 0);
        failed |= fsconfig(context, FSCONFIG_SET_FLAG, "no_prefetch_block_bitmaps", NULL, 0);
        /* A container may not run fstrim, so deleted files return their space at once. */
        failed |= fsconfig(context, FSCONFIG_SET_FLAG, read_only ? "nodiscard" : "discard", NULL, 0);
    }
    must(failed, "set the mount options of %s", name);
    failed = fsconfig(context, FSCONFIG_CMD_CREATE, NULL, NULL, 0);
    must(failed, "mount %s%s", name, errno == EROFS ? ", which was not cleanly unmounted (mount it read-write once)" : "");
    int mounted = must(fsmount(context, FSMOUNT_CLOEXEC, 0), "mount %s", name);
    close(context);
    return mounted;
}

int mounts_open_layer(int loop) { return mount_device("erofs", loop, true, "a layer"); }

static void attach(int mounted, const char *path, bool read_only, const char *name) {
    struct mount_attr settings = {
        .attr_set = MOUNT_ATTR_IDMAP | MOUNT_ATTR_NODEV | (read_only ? MOUNT_ATTR_RDONLY : 0),
        .propagation = MS_PRIVATE,
        .userns_fd = mapping,
    };
    must(mount_setattr(mounted, "", AT_EMPTY_PATH | AT_RECURSIVE, &settings, sizeof settings),
         "use %s, whose file system must support id-mapped mounts", name);
    struct stat status;
    must(fstat(mounted, &status), "examine %s", name);
    must(S_ISDIR(status.st_mode) ? mkdir(path, 0755) : mknod(path, S_IFREG, 0), "create %s", path);
    must(move_mount(mounted, "", AT_FDCWD, path, MOVE_MOUNT_F_EMPTY_PATH), "attach %s", name);
    close(mounted);
}

static void grow_unmounted(const char *resize2fs, const struct disk *disk) {
    int status;
    pid_t child = must(fork(), "start resize2fs");
    if (child == 0) {
        must(execl(resize2fs, resize2fs, "-f", realpath(path_of(disk->loop), NULL), NULL), "run %s", resize2fs);
    }
    waitpid(child, &status, 0);
    errno = EIO;
    must(status == 0 ? 0 : -1, "grow the file system of %s", disk->serial);
}

/* Mounts a disk, and grows its file system to fill it. */
static void mount_disk(const struct container *container, struct disk *disk, const char *path) {
    uint32_t super[WORDS];
    must(pread(disk->loop, super, sizeof super, SUPERBLOCK_AT), "read %s", disk->serial);
    uint64_t blocks = (uint64_t)lseek(disk->loop, 0, SEEK_END) >> (10 + (super[LOG_BLOCK_KIB] & 7));
    bool grows = !disk->read_only && blocks > (super[BLOCKS_LOW] | (uint64_t)super[BLOCKS_HIGH] << 32);
    /* Growing a mounted file system is journaled, but needs a capability that some hosts withhold from root. */
    bool online = prctl(PR_CAPBSET_READ, CAP_SYS_RESOURCE) == 1;
    /* A root disk that was never mounted has no data to lose, so it takes the faster way. Its mount flushes it. */
    bool unused = disk == container->disks && super[MOUNT_TIME] == 0;
    if (grows && (unused || !online)) {
        if ((super[INCOMPATIBLE] & NEEDS_RECOVERY) != 0) {
            close(mount_device("ext4", disk->loop, false, disk->serial));
        }
        disk->traffic->skips_flushes = unused;
        grow_unmounted(container->resize2fs, disk);
        grows = false;
    }
    disk->traffic->skips_flushes = disk->is_volatile;
    attach(mount_device("ext4", disk->loop, disk->read_only, disk->serial), path, disk->read_only, disk->serial);
    disk->root = must(open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), "open %s", disk->serial);
    if (grows) {
        must(ioctl(disk->root, RESIZE_EXT4, &blocks), "grow the file system of %s", disk->serial);
    }
}

/* The options are those of a VM's root, which 'commit' and 'snapshot diff' rely on. */
static void mount_overlay(const int *loops, int count) {
    char options[1024] = "redirect_dir=on,index=on,xino=off,metacopy=off,upperdir=disk/upper,workdir=disk/work,lowerdir";
    for (int i = 0; i < count; i++) {
        attach(mounts_open_layer(loops[i]), text("%d", i), true, "a layer");
        close(loops[i]);
        strcat(options, text("%c%d", i == 0 ? '=' : ':', i));
    }
    must(handles_convert("0") ? 0 : -1, "convert the file handles that another kernel left on the root disk");
    must(mount("overlay", IMAGE, "overlay", MS_NODEV, options), "mount the overlay of the layers");
}

static void create_skeleton(int agent) {
    must(mount("tmpfs", "/run", "tmpfs", MS_NOSUID, "mode=0755"), "mount a private /run");
    must(mount(NULL, "/run", NULL, MS_SHARED, NULL), "let later mounts reach the container");
    new_directory(IMAGE);
    new_directory(MOUNTS);
    new_directory(SKELETON);
    new_directory(SKELETON "/image");
    new_directory(SKELETON "/mounts");
    /* systemd-nspawn requires /usr, and would create the others as writable for the container. */
    new_directory(SKELETON "/usr");
    new_directory(SKELETON "/etc");
    new_directory(SKELETON "/root");
    new_directory(SKELETON "/var");
    must(mknod(SKELETON "/init", S_IFREG, 0), "create the mount point of the agent");
    must(move_mount(agent, "", AT_FDCWD, SKELETON "/init", MOVE_MOUNT_F_EMPTY_PATH), "mount the agent");
    close(agent);
}

static int clone_tree(const char *path) {
    return must(open_tree(AT_FDCWD, path, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_RECURSIVE), "open %s", path);
}

void mounts_prepare(struct container *container) {
    mapping = users_mapping(container->first_user);
    for (struct disk *disk = container->disks; disk < container->disks + container->disk_count; disk++) {
        disk->file = disk_open(container->sockets, disk);
        disk->loop = loop_attach(must(dup(disk->file), "open %s", disk->serial), disk->offset, disk->read_only, SECTOR_BYTES);
    }
    for (int i = 0; i < container->layer_count; i++) {
        layers[i] = loop_of_layer(container->layers[i]);
    }
    must(unshare(CLONE_NEWNS), "create a mount namespace");
    must(mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL), "isolate the mount namespace");
    for (int i = 0; i < container->directory_count; i++) {
        directories[i] = clone_tree(container->directories[i].path);
    }
    create_skeleton(clone_tree(container->agent));
}

void mounts_create(struct container *container) {
    must(chdir("/run"), "enter /run");
    for (int i = 0; i < container->disk_count; i++) {
        struct disk *disk = &container->disks[i];
        mount_disk(container, disk, i == 0 ? "disk" : text(MOUNTS "/%s", disk->serial));
    }
    for (int i = 0; i < container->directory_count; i++) {
        const struct directory *directory = &container->directories[i];
        attach(directories[i], text(MOUNTS "/%s", directory->tag), directory->read_only, directory->path);
    }
    mount_overlay(layers, container->layer_count);
    close(mapping);
    must(chdir("/"), "leave /run");
}

int mounts_grow(const struct disk *disk, uint64_t size_bytes) {
    struct statfs file_system;
    if (size_bytes > disk->traffic->size_bytes) {
        disk->traffic->size_bytes = size_bytes;
    }
    /* The loop device uses the file's cached size, which statx refreshes. */
    if (statx(disk->file, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_SIZE, &(struct statx){0}) < 0 ||
        ioctl(disk->loop, LOOP_SET_CAPACITY, 0) < 0 || fstatfs(disk->root, &file_system) < 0) {
        return -1;
    }
    uint64_t blocks = (disk->traffic->size_bytes - disk->offset) / (uint64_t)file_system.f_bsize;
    return ioctl(disk->root, RESIZE_EXT4, &blocks) < 0 ? -1 : syncfs(disk->root);
}

void mounts_release(struct container *container) {
    for (int i = 0; i < container->disk_count; i++) {
        close(container->disks[i].root);
        close(container->disks[i].loop);
        close(container->disks[i].file);
    }
    umount2("/run", MNT_DETACH);
    for (int i = 0; i < container->disk_count; i++) {
        waitpid(container->disks[i].server, NULL, 0);
    }
}
