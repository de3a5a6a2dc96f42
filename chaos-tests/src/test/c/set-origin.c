/* set-origin PATH [HEX]: sets the file handle that overlayfs has stored for a file, or prints it. */
#include <stdio.h>
#include <sys/xattr.h>

int main(int count, char **arguments) {
    static const char name[] = "trusted.overlay.origin";
    unsigned char handle[128];
    ssize_t length = 0;
    if (count == 3) {
        while (length < (ssize_t)sizeof handle && sscanf(arguments[2] + 2 * length, "%2hhx", &handle[length]) == 1) {
            length++;
        }
        return lsetxattr(arguments[1], name, handle, length, 0) != 0;
    }
    length = lgetxattr(arguments[1], name, handle, sizeof handle);
    for (ssize_t i = 0; i < length; i++) {
        printf("%02x", handle[i]);
    }
    return length <= 0;
}
