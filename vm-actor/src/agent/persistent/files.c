/* Lists the files for the host. Any user controls their names and attributes. */
#define _GNU_SOURCE
#include "internal.h"

#include "../little.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { MAX_FILES = 512, MAX_DEPTH = 32, SUFFIX_BYTES = 24, ONLY_TIME = 1 };

static struct table found;
static struct usage usage;

DIR *files_open_directory(int parent, const char *name) {
    int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *directory = fd < 0 ? NULL : fdopendir(fd);
    if (fd >= 0 && directory == NULL) {
        close(fd);
    }
    return directory;
}

struct persistent_region files_region(const struct stat *file) {
    int64_t changed_ms = file->st_mtim.tv_sec * 1000 + file->st_mtim.tv_nsec / 1000000;
    return (struct persistent_region){
        .size = (uint64_t)file->st_size,
        .changed_ms = changed_ms < 0 ? 0 : (uint64_t)changed_ms,
        .mode = file->st_mode & 0777,
        .uid = file->st_uid,
        .gid = file->st_gid,
    };
}

/* Returns a free entry. In a full table a file replaces the smallest one, if it is larger. */
static struct persistent_region *entry_for(uint64_t size) {
    if (found.count < MAX_FILES) {
        return &found.regions[found.count++];
    }
    struct persistent_region *smallest = found.regions;
    for (size_t i = 1; i < MAX_FILES; i++) {
        smallest = found.regions[i].size < smallest->size ? &found.regions[i] : smallest;
    }
    return smallest->size < size ? smallest : NULL;
}

static void add_file(const char *path, const struct stat *file) {
    struct persistent_region *region = entry_for((uint64_t)file->st_size);
    if (region == NULL) {
        return;
    }
    *region = files_region(file);
    if (strlen(path) <= PERSISTENT_MAX_NAME) {
        strcpy(region->name, path);
    } else {
        snprintf(region->name, sizeof region->name, "%.*s...%lu", PERSISTENT_MAX_NAME - SUFFIX_BYTES, path, file->st_ino);
    }
}

static void scan(int parent, const char *name, const char *prefix, dev_t device, int depth) {
    DIR *directory = depth > MAX_DEPTH ? NULL : files_open_directory(parent, name);
    if (directory == NULL) {
        return;
    }
    for (struct dirent *entry; (entry = readdir(directory)) != NULL;) {
        struct stat file;
        char path[PERSISTENT_MAX_NAME + sizeof entry->d_name + 1];
        if (strcmp(entry->d_name, "..") == 0 || fstatat(dirfd(directory), entry->d_name, &file, AT_SYMLINK_NOFOLLOW) < 0
            || file.st_dev != device) {
            continue;
        }
        snprintf(path, sizeof path, "%.*s%s", PERSISTENT_MAX_NAME, prefix, entry->d_name);
        int64_t bytes = file.st_blocks * 512;
        usage.entries++;
        if (strcmp(entry->d_name, ".") == 0) {
            usage.overhead_bytes += (uint64_t)bytes;
            usage.directory_times += files_region(&file).changed_ms;
        } else if (S_ISDIR(file.st_mode)) {
            scan(dirfd(directory), entry->d_name, strcat(path, "/"), device, depth + 1);
        } else if (S_ISREG(file.st_mode) && strncmp(path, PERSISTENT_RANGES "/", sizeof PERSISTENT_RANGES) != 0) {
            usage.overhead_bytes += bytes > file.st_size ? (uint64_t)(bytes - file.st_size) / PERSISTENT_PAGE * PERSISTENT_PAGE : 0;
            add_file(path, &file);
        }
    }
    closedir(directory);
}

struct usage files_scan(int root) {
    struct stat top;
    found.count = 0;
    usage = (struct usage){0};
    if (fstat(root, &top) == 0) {
        scan(root, ".", "", top.st_dev, 0);
    }
    return usage;
}

void files_add_time(const struct persistent_region *range) {
    for (size_t i = 0; i < found.count; i++) {
        struct persistent_region *other = &found.regions[i];
        if (other->address == ONLY_TIME && other->uid == range->uid && strcmp(other->name, range->name) == 0) {
            other->changed_ms = range->changed_ms > other->changed_ms ? range->changed_ms : other->changed_ms;
            return;
        }
    }
    if (found.count < PERSISTENT_MAX_REGIONS) {
        found.regions[found.count] = *range;
        found.regions[found.count].size = 0;
        found.regions[found.count++].address = ONLY_TIME;
    }
}

int files_report(uint64_t used_bytes) {
    static uint8_t report[8 + PERSISTENT_MAX_REGIONS * MAX_REGION];
    static uint8_t sent[sizeof report];
    static size_t sent_length;
    size_t length = 8;
    little_write(report, used_bytes, 8);
    for (size_t i = 0; i < found.count; i++) {
        length += control_encode(report + length, &found.regions[i]);
    }
    if (length == sent_length && memcmp(report, sent, length) == 0) {
        return 0;
    }
    int error = control_ask(HOST_FILES, report, length);
    sent_length = error == 0 ? length : 0;
    memcpy(sent, report, sent_length);
    return error;
}
