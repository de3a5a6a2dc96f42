/* Looks up users in the guest's own files, because a static program cannot use NSS. */
#ifndef STARDUST_USERS_H
#define STARDUST_USERS_H

#include <stdbool.h>
#include <sys/types.h>

enum { MAX_GROUPS = 64 };

struct user {
    uid_t uid;
    gid_t gid;
    char *home;
    char *shell; /* NULL for a user without an entry */
    gid_t groups[MAX_GROUPS];
    int group_count;
};

/* Looks up USER or USER:GROUP, by name or id. An unknown numeric id is accepted. */
bool user_find(const char *text, struct user *user);
void user_free(struct user *user);
/* Writes the name that /etc/passwd or /etc/group has for an id, or else the number. */
void name_of_id(const char *file, unsigned int id, char *name, size_t size);
/* Switches this process to the user. */
bool user_become(const struct user *user);

#endif
