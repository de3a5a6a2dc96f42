/* Runs a request in a child process, so that waiting for a device or for the kernel never blocks the agent. */
#ifndef STARDUST_HOTPLUG_JOB_H
#define STARDUST_HOTPLUG_JOB_H

#include "../agent.h"

typedef void job_step(const struct frame *frame);

/*
 * Calls `work` in a child, and responds when it returns or calls job_exit(). After a success, `finish` runs in the agent,
 * even if the host has disconnected. It may be NULL.
 */
void job_start(const struct frame *frame, job_step *work, job_step *finish);
/* Drops the responses of all jobs. The jobs exit at their next wait: killing them could leave a change half done. */
void jobs_cancel(void);

/* --- for the child, which need not free anything --- */

/* Responds with an error, or with a remark if `error` is 0. */
_Noreturn void job_exit(int error, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Whether the request has timed out or was cancelled. */
bool job_is_over(void);
/* Waits briefly, or until a uevent's device path contains `part`, which may be NULL. Returns false if the job is over. */
bool job_wait(const char *part);
/* Returns a text field that the request must have. */
const char *job_text(const struct frame *frame, uint16_t tag);

#endif
