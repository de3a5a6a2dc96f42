/* The stardust-memory command. */
#define _GNU_SOURCE
#include "persistent.h"

#include "../sharing/sharing.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { FAILED = 1, USAGE = 2, NOT_FOUND = 3, NO_SPACE = 6, DEFAULT_MODE = 0600 };

static const char usage[] = "usage: " PERSISTENT_COMMAND " mark NAME SIZE [MODE] | unmark NAME | regions | compact | save | sync | status\n"
                            "       " PERSISTENT_COMMAND " query|map|prefetch PATH [OFFSET [LENGTH]]";

/* Replaces control characters, so that a name cannot break a line or drive the terminal. */
static char *printable(char *text) {
    for (char *at = text; *at != 0; at++) {
        *at = iscntrl((unsigned char)*at) ? '?' : *at;
    }
    return text;
}

static int failed(const char *action) {
    const char *why = errno == ENODEV ? "this VM has no persistent memory. Start it with --persistent-memory"
        : errno == ECONNREFUSED       ? "the guest's memory service is not running. Restart the VM"
                                      : strerror(errno);
    int code = errno == ENOSPC ? NO_SPACE : FAILED;
    fprintf(stderr, "cannot %s: %s\n", action, why);
    return code;
}

static int region_failed(const char *verb, char *name) {
    char action[2 * PERSISTENT_MAX_NAME];
    struct persistent_status status;
    int error = errno;
    snprintf(action, sizeof action, "%s '%.160s'", verb, printable(name));
    if (error == ENOSPC && query_persistent_status(&status) == 0) {
        fprintf(stderr, "cannot %s: no space left, with %lu of %lu KiB in use. Unmark a region, or give the VM more persistent memory\n",
                action, status.used_bytes >> 10, status.limit_bytes >> 10);
        return NO_SPACE;
    }
    if (error == ENOENT) {
        fprintf(stderr, "cannot %s: no such region or directory. The 'regions' command lists the names\n", action);
        return NOT_FOUND;
    }
    if (error == EINVAL || error == ENAMETOOLONG) {
        fprintf(stderr, "cannot %s: a name is the path of a file below " PERSISTENT_DIRECTORY ", of up to %d bytes, and not a label\n",
                action, PERSISTENT_MAX_NAME);
        return USAGE;
    }
    if (error == EBUSY) {
        fprintf(stderr, "cannot %s: a process has mapped the range. Stop the process first\n", action);
        return FAILED;
    }
    errno = error;
    return failed(action);
}

/* Returns 0 for an invalid size. */
static size_t parse_size(const char *text) {
    static const char units[] = "KMG";
    char *end;
    size_t number = strtoul(text, &end, 10);
    const char *unit = *end == 0 ? NULL : strchr(units, toupper((unsigned char)*end));
    long shift = unit == NULL ? 0 : 10 * (unit - units + 1);
    bool complete = *end == 0 || (unit != NULL && (end[1] == 0 || strcmp(end + 1, "iB") == 0));
    return isdigit((unsigned char)*text) && complete && number < SIZE_MAX >> shift ? number << shift : 0;
}

static bool change_mode(const char *name, mode_t mode) {
    int fd = persistent_open(name, O_RDONLY);
    return fd >= 0 && fchmod(fd, mode) == 0 && fsync(fd) == 0 && close(fd) == 0 && persistent_ask(ASK_REPORT) == 0;
}

static int mark(char *name, char *size_text, char *mode_text) {
    size_t size = parse_size(size_text);
    unsigned long mode = mode_text == NULL ? DEFAULT_MODE : strtoul(mode_text, NULL, 8);
    if (size == 0) {
        fprintf(stderr, "invalid size '%s': use a positive number of bytes, or a unit as in 64MiB\n", printable(size_text));
        return USAGE;
    }
    if (mode_text != NULL && (*mode_text == 0 || mode_text[strspn(mode_text, "01234567")] != 0 || mode > 0777)) {
        fprintf(stderr, "invalid mode '%s': use octal permissions, such as 640\n", printable(mode_text));
        return USAGE;
    }
    bool marked = create_persistent(name, size, (mode_t)mode) == 0
        || (errno == EEXIST && grow_persistent(name, size) == 0 && (mode_text == NULL || change_mode(name, (mode_t)mode)));
    return marked ? 0 : region_failed("mark", name);
}

static int print_regions(void) {
    static struct persistent_region regions[PERSISTENT_MAX_REGIONS];
    ssize_t count = query_persistent_regions(regions, PERSISTENT_MAX_REGIONS);
    if (count < 0) {
        return failed("list the regions");
    }
    printf("%-32s %12s  MODE  %5s  %5s  CHANGED\n", "NAME", "BYTES", "UID", "GID");
    for (struct persistent_region *region = regions; region < regions + count; region++) {
        char changed[32] = "";
        time_t seconds = (time_t)(region->changed_ms / 1000);
        strftime(changed, sizeof changed, "%FT%TZ", gmtime(&seconds));
        printf("%-32s %12lu  %04o  %5u  %5u  %s\n", printable(region->name), region->size, region->mode, region->uid, region->gid, changed);
    }
    return 0;
}

static int print_status(void) {
    static const char *const states[] = {"empty", "clean", "unclean", "rejected", "withheld", "lost"};
    struct persistent_status status;
    if (query_persistent_status(&status) < 0) {
        return failed("read the status");
    }
    printf("%s (%lu of %lu KiB in use)%s%s\n", status.state <= PERSISTENT_LOST ? states[status.state] : "unknown",
           status.used_bytes >> 10, status.limit_bytes >> 10, status.reason[0] != 0 ? ": " : "", printable(status.reason));
    return 0;
}

static int share(int count, char **arguments) {
    uint64_t range[] = {0, UINT64_MAX};
    for (int i = 2; i < count; i++) {
        range[i - 2] = parse_size(arguments[i]);
        if (range[i - 2] == 0 && strcmp(arguments[i], "0") != 0) {
            fprintf(stderr, "invalid %s '%s': use a number of bytes, or a unit as in 64MiB\n", i == 2 ? "offset" : "length",
                    printable(arguments[i]));
            return USAGE;
        }
    }
    return sharing_command(arguments[0], arguments[1], range[0], range[1]);
}

int persistent_command(int count, char **arguments) {
    const char *only = count == 1 ? arguments[0] : "";
    if ((count == 3 || count == 4) && strcmp(arguments[0], "mark") == 0) {
        return mark(arguments[1], arguments[2], arguments[3]);
    }
    if (count == 2 && strcmp(arguments[0], "unmark") == 0) {
        return remove_persistent(arguments[1]) == 0 ? 0 : region_failed("unmark", arguments[1]);
    }
    if (count >= 2 && count <= 4
        && (strcmp(arguments[0], "query") == 0 || strcmp(arguments[0], "map") == 0 || strcmp(arguments[0], "prefetch") == 0)) {
        return share(count, arguments);
    }
    if (strcmp(only, "regions") == 0) {
        return print_regions();
    }
    if (strcmp(only, "status") == 0) {
        return print_status();
    }
    if (strcmp(only, "compact") == 0) {
        return compact_persistent() == 0 ? 0 : failed("compact the regions");
    }
    if (strcmp(only, "save") == 0) {
        return save_persistent() == 0 ? 0 : failed("save the regions");
    }
    if (strcmp(only, "sync") == 0) {
        return persistent_ask(ASK_SYNC) == 0 ? 0 : failed("report the regions");
    }
    bool help = strcmp(only, "--help") == 0;
    fprintf(help ? stdout : stderr, "%s\n", usage);
    return help ? 0 : USAGE;
}
