#define _GNU_SOURCE
#include "cmdline.h"

#include <ctype.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { MAX_WORDS = 256, LINE_BYTES = 4096 };

static char given[LINE_BYTES / 2];
static char line[LINE_BYTES];
static char *words[MAX_WORDS];
static int count;

static void split(void) {
    count = 0;
    /* Splits like the kernel: at white space outside quotation marks, which are removed. */
    char *to = line;
    for (char *at = line; *at != 0 && count < MAX_WORDS;) {
        while (isspace((unsigned char)*at)) {
            at++;
        }
        if (*at == 0) {
            break;
        }
        words[count++] = to;
        for (bool quoted = false; *at != 0 && (quoted || !isspace((unsigned char)*at)); at++) {
            if (*at == '"') {
                quoted = !quoted;
            } else {
                *to++ = *at;
            }
        }
        at += *at != 0 ? 1 : 0;
        *to++ = 0;
    }
}

void cmdline_read(int proc) {
    int in = proc < 0 ? open("/proc/cmdline", O_RDONLY | O_CLOEXEC) : openat(proc, "cmdline", O_RDONLY | O_CLOEXEC);
    size_t start = (size_t)snprintf(line, sizeof line, "%s ", given);
    ssize_t length = in < 0 ? 0 : read(in, line + start, sizeof line - start - 1);
    if (in >= 0) {
        close(in);
    }
    line[start + (size_t)(length > 0 ? length : 0)] = 0;
    split();
}

void cmdline_give(const char *options) {
    strncpy(given, options, sizeof given - 1);
}

const char *cmdline_given(void) {
    return given;
}

void cmdline_set(const char *text) {
    strncpy(line, text, sizeof line - 1);
    split();
}

const char *cmdline_word(const char *name) {
    size_t length = strlen(name);
    for (int i = count - 1; i >= 0; i--) {
        if (strncmp(words[i], name, length) == 0 && (words[i][length] == 0 || words[i][length] == '=')) {
            return words[i] + length + (words[i][length] == '=' ? 1 : 0);
        }
    }
    return NULL;
}
