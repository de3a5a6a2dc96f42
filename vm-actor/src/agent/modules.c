#define _GNU_SOURCE
#include "modules.h"

#include "cmdline.h"
#include "process.h"
#include "sysfs.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum { MAX_RULES = 256, MAX_NEEDS = 16, LINE_BYTES = 4096, PATTERN_BYTES = 64, FIRST_OWN_FD = 3 };

static const char folder_path[] = "/modules";
static const char hotplug_prefix[] = "hotplug-";

/* Subsets of the drivers. Each includes the previous one. */
enum drivers { DRIVERS_OF_DISKS, DRIVERS_NEEDED, DRIVERS_ALL };

/* A line of /modules/table. */
static struct rule {
    char *pattern;
    char *files[MAX_NEEDS];
    int count;
    bool done;
    pid_t loader; /* the process that applies the rule in parallel, if positive */
} rules[MAX_RULES];
static int rule_count;

static int folder = -1;

/*
 * Returns 0 or an errno. Several processes load modules: each locks the file, and deletes it once it is loaded. That also
 * frees its memory.
 */
static int load(const char *file) {
    struct stat status;
    int error = 0;
    int fd = openat(folder, file, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return errno == ENOENT ? 0 : errno;
    }
    flock(fd, LOCK_EX);
    if (fstat(fd, &status) == 0 && status.st_nlink > 0 && syscall(SYS_finit_module, fd, "", 0) < 0 && errno != EEXIST
        && errno != ENODEV) {
        error = errno;
        dprintf(2, "stardust-agent: cannot load %s: %s\n", file, strerror(error));
    } else {
        unlinkat(folder, file, 0);
    }
    close(fd);
    return error;
}

static int by_name(const struct dirent **a, const struct dirent **b) {
    return strcmp((*a)->d_name, (*b)->d_name);
}

static int is_module(const struct dirent *entry) {
    const char *end = strrchr(entry->d_name, '.');
    return end != NULL && strcmp(end, ".ko") == 0;
}

/* Calls `action` for each module file, in name order. */
static void each_file(int (*action)(const char *file)) {
    struct dirent **entries = NULL;
    int count = scandirat(folder, ".", &entries, is_module, by_name);
    for (int i = 0; i < count; i++) {
        action(entries[i]->d_name);
        free(entries[i]);
    }
    free(entries);
}

static void read_rule(const char *line) {
    char *rest;
    char *words = rule_count == MAX_RULES || *line == '#' ? NULL : strdup(line);
    struct rule rule = {.pattern = words == NULL ? NULL : strtok_r(words, " \n", &rest)};
    if (rule.pattern == NULL) {
        free(words);
        return;
    }
    while (rule.count < MAX_NEEDS && (rule.files[rule.count] = strtok_r(NULL, " \n", &rest)) != NULL) {
        rule.count++;
    }
    rules[rule_count++] = rule;
}

static bool read_table(void) {
    char line[LINE_BYTES];
    int fd = openat(folder, "table", O_RDONLY | O_CLOEXEC);
    FILE *table = fd < 0 ? NULL : fdopen(fd, "r");
    if (table == NULL) {
        return false;
    }
    while (fgets(line, sizeof line, table) != NULL) {
        read_rule(line);
    }
    fclose(table);
    return true;
}

void modules_read(void) {
    folder = open(folder_path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (!read_table()) {
        each_file(load);
    }
}

int modules_directory(void) {
    return folder;
}

void modules_use(int directory) {
    folder = directory;
    fcntl(folder, F_SETFD, FD_CLOEXEC);
}

void modules_close_others(void) {
    modules_use(dup2(folder, FIRST_OWN_FD));
    process_close_from(folder < 0 ? FIRST_OWN_FD : FIRST_OWN_FD + 1);
}

/* Returns 0, or the errno of the first file that failed. */
static int apply(struct rule *rule) {
    int first = 0;
    rule->done = true;
    for (int i = 0; i < rule->count; i++) {
        int error = load(rule->files[i]);
        first = first != 0 ? first : error;
    }
    return first;
}

/* Classifies a rule by its last file, NUMBER-NAME.ko. Needed drivers are those for disks, the agent and the first command. */
static enum drivers kind_of(const struct rule *rule) {
    const char *name = rule->count == 0 ? NULL : strchr(rule->files[rule->count - 1], '-');
    if (name == NULL || strstr("-virtio_pci.ko -virtio_mmio.ko -virtio_blk.ko", name) != NULL) {
        return DRIVERS_OF_DISKS;
    }
    return strstr("-virtio_rng.ko -virtio_mem.ko -virtio_scsi.ko -sd_mod.ko -sr_mod.ko", name) != NULL ? DRIVERS_ALL : DRIVERS_NEEDED;
}

/* Calls `action` for each new rule that matches a device on these buses. */
static void each_match(const char *buses, enum drivers which, int (*action)(struct rule *)) {
    char pattern[PATTERN_BYTES];
    glob_t found = {0};
    snprintf(pattern, sizeof pattern, "/sys/bus/%s/devices/*", buses);
    glob(pattern, GLOB_BRACE, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        const char *alias = sysfs_read("%s/modalias", found.gl_pathv[i]);
        for (struct rule *rule = rules; rule < rules + rule_count; rule++) {
            if (!rule->done && fnmatch(rule->pattern, alias, 0) == 0 && kind_of(rule) <= which) {
                action(rule);
            }
        }
    }
    globfree(&found);
}

/* Disk drivers are left to the caller, which needs them next. So is any rule for which there is no process. */
static int apply_in_child(struct rule *rule) {
    rule->loader = kind_of(rule) == DRIVERS_OF_DISKS ? -1 : fork();
    if (rule->loader == 0) {
        _exit(apply(rule));
    }
    rule->done = rule->loader > 0;
    return 0;
}

void modules_for_buses(void) {
    each_match("{pci,platform}", DRIVERS_ALL, apply);
}

/* The drivers of each bus expose the devices of the next. */
static void for_devices(enum drivers which, bool parallel) {
    modules_for_buses();
    if (parallel) {
        each_match("virtio", which, apply_in_child);
    }
    each_match("virtio", which, apply);
    each_match("scsi", which, apply);
}

void modules_for_boot(void) {
    for_devices(cmdline_word("stardust.delayed") != NULL ? DRIVERS_NEEDED : DRIVERS_ALL, cmdline_word("stardust.parallel") != NULL);
}

void modules_for_devices(void) {
    for_devices(DRIVERS_ALL, false);
}

void modules_await(void) {
    for (const struct rule *rule = rules; rule < rules + rule_count; rule++) {
        if (rule->loader > 0) {
            waitpid(rule->loader, NULL, 0);
        }
    }
    each_match("scsi", DRIVERS_ALL, apply);
}

void modules_for(const char *pattern) {
    for (int i = 0; i < rule_count; i++) {
        if (strcmp(rules[i].pattern, pattern) == 0) {
            apply(&rules[i]);
        }
    }
}

void modules_for_filesystem(const char *type) {
    char pattern[PATTERN_BYTES];
    snprintf(pattern, sizeof pattern, "fs-%s", type);
    modules_for(pattern);
}

static bool is_for_hotplug(const struct rule *rule) {
    return strncmp(rule->pattern, hotplug_prefix, strlen(hotplug_prefix)) == 0;
}

static int delete_unless_for_hotplug(const char *file) {
    for (const struct rule *rule = rules; rule < rules + rule_count; rule++) {
        for (int i = 0; is_for_hotplug(rule) && i < rule->count; i++) {
            if (strcmp(rule->files[i], file) == 0) {
                return 0;
            }
        }
    }
    return unlinkat(folder, file, 0);
}

void modules_for_later(void) {
    modules_for("later");
    modules_for_devices();
    each_file(delete_unless_for_hotplug);
}

int modules_for_hotplug(const char *driver) {
    if (rule_count == 0) {
        read_table();
    }
    for (struct rule *rule = rules; rule < rules + rule_count; rule++) {
        if (is_for_hotplug(rule) && strcmp(rule->pattern + strlen(hotplug_prefix), driver) == 0) {
            return apply(rule);
        }
    }
    return 0;
}

void modules_of_image(const char *first, const char *second, const char *third) {
    pid_t pid = fork();
    if (pid == 0) {
        execl("/sbin/modprobe", "modprobe", "-a", "-q", first, second, third, (char *)NULL);
        _exit(0);
    }
    if (pid > 0) {
        waitpid(pid, NULL, 0);
    }
}
