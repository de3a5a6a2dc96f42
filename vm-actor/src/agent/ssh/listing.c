#define _GNU_SOURCE
#include "listing.h"

#include "../users.h"
#include "packet.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

/* An entry takes less than 1 KiB in a response. */
enum { BATCH = 200, NAME_BYTES = 33, HALF_A_YEAR_S = 182 * 24 * 3600 };

static struct {
    char name[NAME_MAX + 1];
    struct stat status;
} entries[BATCH];
static int count;

/* The most recent lookup, because most files in a directory have the same owner. */
struct id_cache {
    const char *file;
    unsigned int id;
    char name[NAME_BYTES];
};

static const char *name_in(struct id_cache *cache, unsigned int id) {
    if (cache->name[0] == 0 || cache->id != id) {
        cache->id = id;
        name_of_id(cache->file, id, cache->name, sizeof cache->name);
    }
    return cache->name;
}

int listing_read(DIR *directory) {
    for (count = 0; count < BATCH;) {
        errno = 0;
        const struct dirent *entry = readdir(directory);
        if (entry == NULL) {
            return errno != 0 ? -1 : count;
        }
        /* An entry whose attributes cannot be read is listed without them, unless it was just removed. */
        memset(&entries[count], 0, sizeof *entries);
        if (fstatat(dirfd(directory), entry->d_name, &entries[count].status, AT_SYMLINK_NOFOLLOW) == 0 || errno != ENOENT) {
            snprintf(entries[count++].name, sizeof entries->name, "%s", entry->d_name);
        }
    }
    return count;
}

static void format_mode(mode_t mode, char text[11]) {
    text[0] = "?pc?d?b?-?l?s???"[(mode & S_IFMT) >> 12];
    for (int bit = 0; bit < 9; bit++) {
        text[1 + bit] = mode & (0400U >> bit) ? "rwx"[bit % 3] : '-';
    }
    for (int group = 0; group < 3; group++) {
        char *execute = &text[3 + 3 * group];
        if (mode & (04000U >> group)) {
            *execute = (*execute == 'x' ? "sst" : "SST")[group];
        }
    }
    text[10] = 0;
}

/* Clients show this line for `ls -l`, and some parse it. */
static void put_long_name(const char *name, const struct stat *status) {
    static struct id_cache users = {.file = "/etc/passwd"};
    static struct id_cache groups = {.file = "/etc/group"};
    char mode[11];
    char date[32] = "";
    char line[512];
    struct tm local;
    format_mode(status->st_mode, mode);
    time_t now = time(NULL);
    if (localtime_r(&status->st_mtime, &local) != NULL) {
        bool recent = status->st_mtime <= now && status->st_mtime > now - HALF_A_YEAR_S;
        strftime(date, sizeof date, recent ? "%b %e %H:%M" : "%b %e  %Y", &local);
    }
    snprintf(line, sizeof line, "%s %4lu %-8s %-8s %8lld %s %.255s", mode, (unsigned long)status->st_nlink,
             name_in(&users, status->st_uid), name_in(&groups, status->st_gid), (long long)status->st_size, date, name);
    put_text(line);
}

void listing_put(void) {
    put_number((uint64_t)count, 4);
    for (int i = 0; i < count; i++) {
        put_text(entries[i].name);
        put_long_name(entries[i].name, &entries[i].status);
        put_attributes(entries[i].status.st_mode == 0 ? NULL : &entries[i].status);
    }
}
