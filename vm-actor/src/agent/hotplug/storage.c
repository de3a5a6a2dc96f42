#define _GNU_SOURCE
#include "storage.h"

#include "../sysfs.h"
#include "job.h"

#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

/* Splits off a word, and decodes its octal escapes in place. */
static char *next_word(char **rest) {
    char *word = strsep(rest, " \n");
    if (word == NULL) {
        return "";
    }
    char *to = word;
    for (const char *from = word; *from != 0; to++) {
        bool escaped = *from == '\\' && strspn(from + 1, "01234567") >= 3;
        *to = (char)(escaped ? (from[1] - '0') << 6 | (from[2] - '0') << 3 | (from[3] - '0') : *from);
        from += escaped ? 4 : 1;
    }
    *to = 0;
    return word;
}

static dev_t parse_number(const char *text) {
    unsigned int high;
    unsigned int low;
    return sscanf(text, "%u:%u", &high, &low) == 2 ? makedev(high, low) : 0;
}

static struct mount *parse(const char *line, struct mount *next) {
    struct mount *mount = calloc(1, sizeof *mount + strlen(line) + 1);
    if (mount == NULL) {
        job_exit(ENOMEM, "the guest has too little memory to list its mounts");
    }
    char *rest = strcpy(mount->line, line);
    mount->id = (unsigned int)atoi(next_word(&rest));
    mount->parent = (unsigned int)atoi(next_word(&rest));
    mount->device = parse_number(next_word(&rest));
    mount->root = next_word(&rest);
    mount->point = next_word(&rest);
    mount->options = next_word(&rest);
    for (const char *tag; rest != NULL && strcmp(tag = next_word(&rest), "-") != 0;) {
        mount->propagated |= strchr(tag, ':') != NULL;
    }
    mount->type = next_word(&rest);
    mount->source = next_word(&rest);
    mount->filesystem_options = next_word(&rest);
    mount->next = next;
    return mount;
}

struct mount *mountinfo_read(const char *process) {
    char path[PATH_MAX];
    char *line = NULL;
    size_t size = 0;
    struct mount *mounts = NULL;
    snprintf(path, sizeof path, "/proc/%s/mountinfo", process);
    FILE *in = fopen(path, "re");
    while (in != NULL && getline(&line, &size, in) > 0) {
        mounts = parse(line, mounts);
    }
    if (in != NULL) {
        fclose(in);
    }
    free(line);
    return mounts;
}

void mountinfo_free(struct mount *mounts) {
    while (mounts != NULL) {
        struct mount *next = mounts->next;
        free(mounts);
        mounts = next;
    }
}

bool storage_has_number(const struct storage *storage, dev_t number) {
    for (int i = 0; i < storage->count; i++) {
        if (storage->numbers[i] == number) {
            return true;
        }
    }
    return false;
}

bool storage_has_mount(const struct storage *storage, const struct mount *mount) {
    struct stat source;
    if (storage->tag != NULL) {
        return strcmp(mount->type, "virtiofs") == 0 && strcmp(mount->source, storage->tag) == 0;
    }
    /* btrfs reports a device number of its own. */
    return storage_has_number(storage, mount->device)
        || (strcmp(mount->type, "btrfs") == 0 && stat(mount->source, &source) == 0 && storage_has_number(storage, source.st_rdev));
}

static void add_device(struct storage *storage, dev_t number) {
    if (number != 0 && storage->count < MAX_DEVICE_NUMBERS && !storage_has_number(storage, number)) {
        storage->numbers[storage->count++] = number;
    }
}

void storage_identify(struct storage *storage, const struct mount *mounts) {
    if (storage->disk != NULL) {
        char pattern[PATH_MAX];
        glob_t found = {0};
        const char *name = basename(storage->disk);
        snprintf(pattern, sizeof pattern, "/sys/class/block/%s/{.,%s*}/dev", name, name);
        glob(pattern, GLOB_BRACE, NULL, &found);
        for (size_t i = 0; i < found.gl_pathc; i++) {
            add_device(storage, parse_number(sysfs_read("%s", found.gl_pathv[i])));
        }
        globfree(&found);
    }
    for (const struct mount *mount = mounts; mount != NULL; mount = mount->next) {
        if (storage_has_mount(storage, mount)) {
            add_device(storage, mount->device);
        }
    }
}
