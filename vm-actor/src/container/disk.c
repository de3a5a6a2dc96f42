/*
 * Presents one of the worker's NBD exports as a FUSE file, for a loop device.
 *
 * Any failure makes the server exit. The kernel then fails all requests, so no process stays blocked on the disk. For the
 * same reason the server must hold no reference to a mount of its disk: it is forked before the mount namespace exists.
 */
#include "shim.h"

#include <endian.h>
#include <linux/fuse.h>
#include <linux/nbd.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/uio.h>

enum { PAGE_BYTES = 4096, MAX_BYTES = 1 << 20, MAX_ZERO_BYTES = 1 << 30 };
enum { GREETING_BYTES = 18, FIXED_NEWSTYLE_NO_ZEROES = 3, OPTION_EXPORT_NAME = 1, COMMAND_WRITE_ZEROES = 6 };

static int fuse, nbd;
static uint64_t size;
static struct traffic *traffic;

static bool select_export(const char *name) {
    char greeting[GREETING_BYTES];
    uint16_t flags;
    struct {
        uint32_t flags;
        char magic[8];
        uint32_t option, length;
    } request = {htobe32(FIXED_NEWSTYLE_NO_ZEROES), {0}, htobe32(OPTION_EXPORT_NAME), htobe32(strlen(name))};
    memcpy(request.magic, "IHAVEOPT", sizeof request.magic);
    bool selected = read_all(nbd, greeting, sizeof greeting) && write_all(nbd, &request, sizeof request) &&
                    write_all(nbd, name, strlen(name)) && read_all(nbd, &size, sizeof size) && read_all(nbd, &flags, sizeof flags);
    size = be64toh(size);
    return selected;
}

/* Performs one NBD command, and returns 0 or an error number. */
static int command(int type, uint64_t offset, uint32_t length, void *data) {
    struct nbd_request request = {
        .magic = htobe32(NBD_REQUEST_MAGIC), .type = htobe32(type), .from = htobe64(offset), .len = htobe32(length)};
    struct nbd_reply reply;
    if (!write_all(nbd, &request, sizeof request) || (type == NBD_CMD_WRITE && !write_all(nbd, data, length)) ||
        !read_all(nbd, &reply, sizeof reply) || reply.magic != htobe32(NBD_REPLY_MAGIC) ||
        (type == NBD_CMD_READ && reply.error == 0 && !read_all(nbd, data, length))) {
        _exit(1);
    }
    traffic->read_bytes += type == NBD_CMD_READ ? length : 0;
    traffic->written_bytes += type == NBD_CMD_WRITE ? length : 0;
    return reply.error == 0 ? 0 : EIO;
}

static int write_zeroes(uint64_t offset, uint64_t length) {
    int error = 0;
    for (uint64_t done = 0; error == 0 && done < length; done += MAX_ZERO_BYTES) {
        error = command(COMMAND_WRITE_ZEROES, offset + done, length - done < MAX_ZERO_BYTES ? length - done : MAX_ZERO_BYTES, NULL);
    }
    return error;
}

static void respond(const struct fuse_in_header *request, int error, void *body, size_t length) {
    length = error == 0 ? length : 0;
    struct fuse_out_header header = {.len = sizeof header + length, .error = -error, .unique = request->unique};
    if (writev(fuse, (struct iovec[]){{&header, sizeof header}, {body, length}}, 2) < 0 && errno != ENOENT) {
        _exit(1);
    }
}

static void handle(struct fuse_in_header *request) {
    void *body = request + 1;
    switch (request->opcode) {
    case FUSE_INIT: {
        struct fuse_init_out init = {.major = FUSE_KERNEL_VERSION, .minor = FUSE_KERNEL_MINOR_VERSION,
                                     .flags = FUSE_BIG_WRITES | FUSE_MAX_PAGES, .max_write = MAX_BYTES, .max_pages = MAX_BYTES / PAGE_BYTES};
        respond(request, 0, &init, sizeof init);
        break;
    }
    case FUSE_GETATTR: {
        struct fuse_attr_out file = {.attr_valid = INT32_MAX, .attr = {.ino = 1, .size = traffic->size_bytes, .mode = S_IFREG | 0600, .nlink = 1}};
        respond(request, 0, &file, sizeof file);
        break;
    }
    case FUSE_STATFS: /* The loop device takes its discard granularity from here. */
        respond(request, 0, &(struct fuse_statfs_out){.st.bsize = PAGE_BYTES}, sizeof(struct fuse_statfs_out));
        break;
    case FUSE_OPEN: /* The file system above has its own cache. */
        respond(request, 0, &(struct fuse_open_out){.open_flags = FOPEN_DIRECT_IO}, sizeof(struct fuse_open_out));
        break;
    case FUSE_READ: {
        struct fuse_read_in range = *(struct fuse_read_in *)body;
        respond(request, range.size > MAX_BYTES ? EINVAL : command(NBD_CMD_READ, range.offset, range.size, body), body, range.size);
        break;
    }
    case FUSE_WRITE: {
        struct fuse_write_in *range = body;
        struct fuse_write_out written = {.size = range->size};
        respond(request, command(NBD_CMD_WRITE, range->offset, range->size, range + 1), &written, sizeof written);
        break;
    }
    case FUSE_FALLOCATE: { /* A loop device only punches holes and zeroes ranges. */
        struct fuse_fallocate_in *range = body;
        respond(request, write_zeroes(range->offset, range->length), NULL, 0);
        break;
    }
    case FUSE_FSYNC:
        respond(request, traffic->skips_flushes ? 0 : command(NBD_CMD_FLUSH, 0, 0, NULL), NULL, 0);
        break;
    case FUSE_FORGET:
    case FUSE_BATCH_FORGET:
    case FUSE_INTERRUPT:
        break;
    default:
        respond(request, ENOSYS, NULL, 0);
    }
}

static _Noreturn void serve(void) {
    static uint64_t request[(MAX_BYTES + PAGE_BYTES) / sizeof(uint64_t)];
    /* Where it is permitted, this keeps memory reclaim in this process from waiting for the disk that it serves. */
    prctl(PR_SET_IO_FLUSHER, 1, 0, 0, 0);
    become_helper("stardust-disk", fuse, nbd);
    while (read(fuse, request, sizeof request) > 0) {
        handle((void *)request);
    }
    _exit(0);
}

/* Returns a mount that is attached nowhere, and whose root is the file. */
static int mount_file(void) {
    const char *options[][2] = {{"fd", text("%d", fuse)}, {"rootmode", "100600"}, {"user_id", "0"}, {"group_id", "0"}};
    int context = must(fsopen("fuse", FSOPEN_CLOEXEC), "use FUSE");
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        must(fsconfig(context, FSCONFIG_SET_STRING, options[i][0], options[i][1], 0), "set the FUSE option %s", options[i][0]);
    }
    must(fsconfig(context, FSCONFIG_SET_FLAG, "allow_other", NULL, 0), "set the FUSE option allow_other");
    must(fsconfig(context, FSCONFIG_CMD_CREATE, NULL, NULL, 0), "create a FUSE file system");
    int mounted = must(fsmount(context, FSMOUNT_CLOEXEC, 0), "mount a FUSE file system");
    close(context);
    return mounted;
}

int disk_open(const char *sockets, struct disk *disk) {
    nbd = connect_to(text("%s/nbd.sock", sockets));
    must(select_export(disk->serial) ? 0 : -1, "open %s in the worker", disk->serial);
    fuse = must(open("/dev/fuse", O_RDWR | O_CLOEXEC), "open /dev/fuse");
    int mounted = mount_file();
    traffic = disk->traffic = mmap(NULL, sizeof *traffic, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    must(traffic == MAP_FAILED ? -1 : 0, "allocate memory");
    traffic->size_bytes = size;
    disk->server = must(fork(), "start a disk server");
    if (disk->server == 0) {
        serve();
    }
    close(fuse);
    close(nbd);
    int flags = (disk->read_only ? O_RDONLY : O_RDWR) | O_DIRECT | O_CLOEXEC;
    int file = must(open(text("/proc/self/fd/%d", mounted), flags), "open %s", disk->serial);
    must(fstat(file, &(struct stat){0}), "read the size of %s", disk->serial); /* The loop device uses the cached size. */
    close(mounted);
    return file;
}
