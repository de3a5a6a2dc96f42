#define _GNU_SOURCE
#include "handles.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>

#define UPPER "disk/upper"
#define INDEX "disk/work/index"
#define ORIGIN "trusted.overlay.origin"

/* A stored handle has a version, a magic number, its length, flags, its type, the layer's UUID, and then the file's id. */
enum { MAGIC_AT = 1, LENGTH_AT = 2, TYPE_AT = 4, ID_AT = 21, MAGIC = 0xfb, MAX_BYTES = NAME_MAX / 2 };
/* A narrow id is the inode number and the generation, of 32 bits each. A wide id starts with the number's high half. */
enum { NARROW = 0x01, NARROW_BYTES = ID_AT + 8, WIDE = 0x81, WIDE_BYTES = ID_AT + 12 };

/* Returns the type of this kernel's handles for a file system, or -1 if it provides none. */
static int type_of(const char *path) {
    union {
        struct file_handle handle;
        uint8_t bytes[sizeof(struct file_handle) + MAX_HANDLE_SZ];
    } found = {.handle.handle_bytes = MAX_HANDLE_SZ};
    int mount_id;
    return name_to_handle_at(AT_FDCWD, path, &found.handle, &mount_id, 0) < 0 ? -1 : found.handle.handle_type;
}

/* The name of an index entry is a handle in hex. Returns false for the kernel's temporary files. */
static bool parse(const char *name, uint8_t handle[MAX_BYTES]) {
    static const char digits[] = "0123456789abcdef";
    size_t length = strspn(name, digits);
    if (name[length] != 0 || length <= 2 * ID_AT || length > 2 * MAX_BYTES) {
        return false;
    }
    for (size_t i = 0; i < length / 2; i++) {
        handle[i] = (uint8_t)((strchr(digits, name[2 * i]) - digits) << 4 | (strchr(digits, name[2 * i + 1]) - digits));
    }
    return handle[MAGIC_AT] == MAGIC && 2 * (size_t)handle[LENGTH_AT] == length;
}

/* The high half of the inode number is 0 in every layer. */
static bool change_type(uint8_t handle[MAX_BYTES], int type) {
    uint8_t *id = handle + ID_AT;
    if (handle[TYPE_AT] == NARROW && handle[LENGTH_AT] == NARROW_BYTES && type == WIDE) {
        memmove(id + 4, id, 8);
        memset(id, 0, 4);
        handle[LENGTH_AT] = WIDE_BYTES;
    } else if (handle[TYPE_AT] == WIDE && handle[LENGTH_AT] == WIDE_BYTES && type == NARROW) {
        memmove(id, id + 4, 8);
        handle[LENGTH_AT] = NARROW_BYTES;
    } else if (handle[TYPE_AT] != type) {
        errno = EOPNOTSUPP; /* A mount would delete or hide the guest's changes to this file. */
        return false;
    }
    handle[TYPE_AT] = (uint8_t)type;
    return true;
}

/* The kernel deletes an entry whose name and origin differ. They may after an interruption, so both are always checked. */
static bool convert_entry(const char *name, int type) {
    uint8_t handle[MAX_BYTES], origin[MAX_BYTES];
    char from[sizeof INDEX + NAME_MAX + 1], to[sizeof from] = INDEX "/";
    if (!parse(name, handle)) {
        return true;
    }
    if (!change_type(handle, type)) {
        return false;
    }
    size_t length = handle[LENGTH_AT];
    snprintf(from, sizeof from, INDEX "/%s", name);
    for (size_t i = 0; i < length; i++) {
        snprintf(to + sizeof INDEX + 2 * i, 3, "%02x", handle[i]);
    }
    ssize_t stored = lgetxattr(from, ORIGIN, origin, sizeof origin);
    bool differs = stored > 0 && ((size_t)stored != length || memcmp(origin, handle, length) != 0);
    return (!differs || lsetxattr(from, ORIGIN, handle, length, 0) == 0) && (strcmp(from, to) == 0 || rename(from, to) == 0);
}

static bool convert_index(int type) {
    DIR *index = opendir(INDEX);
    if (index == NULL) {
        return errno == ENOENT;
    }
    bool good = true;
    for (struct dirent *entry; good && (entry = readdir(index)) != NULL;) {
        good = convert_entry(entry->d_name, type);
    }
    int error = errno;
    closedir(index);
    errno = error;
    return good;
}

/* The origins of files outside the index stay as they are. The kernel ignores one that it cannot decode. */
bool handles_convert(const char *layer) {
    uint8_t root[MAX_BYTES];
    int type = type_of(layer);
    if (type < 0) {
        return true;
    }
    bool stale = lgetxattr(UPPER, ORIGIN, root, sizeof root) > TYPE_AT && root[TYPE_AT] != type;
    /* The mount gives the root a new origin. */
    return convert_index(type) && (!stale || lremovexattr(UPPER, ORIGIN) == 0);
}
