/* stardust-memory query, map and prefetch. Functions return NULL on success, and otherwise cause and remedy. */
#define _GNU_SOURCE
#include "sharing.h"

#include "../little.h"
#include "../window.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { MAP_SHARED_REQUEST = 0x5300, QUERY_REQUEST = 0x5302, PREFETCH_REQUEST = 0x5303 };
enum { OK = 0, UNSUPPORTED = 2, NO_SUCH_CHUNK = 0x53, NO_WINDOW = 0x54 };
enum { HOLE, SHARED, PRIVATE };
enum { REQUEST_HEADER = 16, RANGE_BYTES = 16, HASH_AT = 16, HASH_BYTES = 32, MAX_RANGE_SECTORS = 1 << 18 };
enum { FAILED = 1, NOT_FOUND = 3 };

static const char no_window[] = "only the layers of a layered image can be mapped, and only in a VM with a DAX window. Read it instead";

struct response {
    uint8_t bytes[RESPONSE_BYTES]; /* the status, and then the data */
    ssize_t length;
};

/* Handles the part of a file that lies in one extent of the disk. */
typedef const char *visitor(const struct piece *part, const uint8_t *record);

static struct location location;
static struct piece mapped; /* not printed yet, because the next part may continue it */

static const char *ask(uint32_t type, uint64_t offset, const uint8_t *payload, size_t length, struct response *response) {
    uint8_t request[SERIAL_BYTES + REQUEST_HEADER + HASH_BYTES];
    uint8_t *header = mempcpy(request, location.serial, SERIAL_BYTES);
    little_write(header, type, 4);
    little_write(header + 4, offset % SECTOR_BYTES, 4);
    little_write(header + 8, offset / SECTOR_BYTES, 8);
    if (length > 0) {
        memcpy(header + REQUEST_HEADER, payload, length);
    }
    response->length = sharing_ask(request, SERIAL_BYTES + REQUEST_HEADER + length, response->bytes);
    if (response->length < 0) {
        return errno == ETIMEDOUT ? "the host does not respond. Check that its node is running and up to date"
                                  : "the guest agent cannot be reached. Run the command in the VM's first network namespace";
    }
    switch (response->bytes[0]) {
    case OK:
        return NULL;
    case NO_SUCH_CHUNK:
        return "this VM has written to it, or a snapshot has just replaced its chunks. Run 'query' to see which parts are shared";
    case NO_WINDOW:
        return no_window;
    case UNSUPPORTED:
        return "the host cannot serve this request now. Try again, or restart the VM";
    default:
        return "the host has no such disk or range";
    }
}

static const char *each_extent(struct piece rest, visitor *visit) {
    const char *wrong = NULL;
    while (wrong == NULL && rest.length > 0) {
        struct response response;
        wrong = ask(QUERY_REQUEST, rest.disk_offset, NULL, 0, &response);
        for (ssize_t at = 1; wrong == NULL && rest.length > 0 && at + RECORD_BYTES <= response.length; at += RECORD_BYTES) {
            const uint8_t *record = response.bytes + at;
            uint64_t length = little_read(record, 8) + little32(record + 8) - rest.disk_offset;
            length = length < rest.length ? length : rest.length;
            wrong = visit(&(struct piece){rest.offset, rest.disk_offset, length}, record);
            rest = (struct piece){rest.offset + length, rest.disk_offset + length, rest.length - length};
        }
    }
    return wrong;
}

static void print_row(const struct piece *part, const char *more_headings) {
    static bool started;
    if (!started) {
        printf("%12s %10s  %s\n", "OFFSET", "BYTES", more_headings);
    }
    started = true;
    printf("%12lu %10lu  ", part->offset, part->length);
}

static const char *print_extent(const struct piece *part, const uint8_t *record) {
    uint32_t kind = little32(record + 12);
    print_row(part, "STATE    CHUNK");
    fputs(kind == HOLE ? "hole" : kind == SHARED ? "shared   " : "private", stdout);
    for (int i = 0; kind == SHARED && i < HASH_BYTES; i++) {
        printf("%02x", record[HASH_AT + i]);
    }
    putchar('\n');
    return NULL;
}

static void print_mapped(void) {
    if (mapped.length > 0) {
        print_row(&mapped, "DEVICE      DEVICE_OFFSET");
        printf("/dev/%-6s %lu\n", window_name(), mapped.disk_offset);
    }
}

static const char *map_extent(const struct piece *part, const uint8_t *record) {
    struct response response;
    if (little32(record + 12) == HOLE) {
        return NULL;
    }
    const char *wrong = ask(MAP_SHARED_REQUEST, part->disk_offset, record + HASH_AT, HASH_BYTES, &response);
    if (wrong != NULL || window_name() == NULL) {
        return wrong != NULL ? wrong : no_window;
    }
    uint64_t in_window = little_read(response.bytes + 1, 8) + (part->disk_offset - little_read(record, 8));
    if (mapped.offset + mapped.length != part->offset || mapped.disk_offset + mapped.length != in_window) {
        print_mapped();
        mapped = (struct piece){part->offset, in_window, 0};
    }
    mapped.length += part->length;
    return NULL;
}

static const char *prefetch(struct piece piece) {
    const char *wrong = NULL;
    uint64_t end = (piece.disk_offset + piece.length + SECTOR_BYTES - 1) / SECTOR_BYTES;
    for (uint64_t sector = piece.disk_offset / SECTOR_BYTES; wrong == NULL && sector < end; sector += MAX_RANGE_SECTORS) {
        struct response response;
        uint8_t range[RANGE_BYTES] = {0};
        little_write(range, sector, 8);
        little_write(range + 8, end - sector < MAX_RANGE_SECTORS ? end - sector : MAX_RANGE_SECTORS, 4);
        wrong = ask(PREFETCH_REQUEST, 0, range, sizeof range, &response);
    }
    return wrong;
}

static const char *run(const char *verb, uint64_t offset, uint64_t length) {
    if (offset > location.size) {
        return "the offset is beyond its end";
    }
    location.size = length < location.size - offset ? offset + length : location.size;
    const char *wrong = NULL;
    struct piece piece;
    int found = 0;
    while (wrong == NULL && (found = locate_piece(&location, offset, &piece)) > 0) {
        wrong = strcmp(verb, "prefetch") == 0 ? prefetch(piece) : each_extent(piece, strcmp(verb, "map") == 0 ? map_extent : print_extent);
        offset = piece.offset + piece.length;
    }
    print_mapped();
    return found < 0 ? "its file system does not report where its data is. Name the block device instead" : wrong;
}

int sharing_command(const char *verb, const char *path, uint64_t offset, uint64_t length) {
    const char *wrong = getuid() != 0 ? "only root may do that" : locate(path, &location);
    wrong = wrong != NULL ? wrong : run(verb, offset, length);
    if (wrong == NULL) {
        return 0;
    }
    fprintf(stderr, "cannot %s '%s': %s\n", verb, path, wrong);
    return access(path, F_OK) < 0 && errno == ENOENT ? NOT_FOUND : FAILED;
}
