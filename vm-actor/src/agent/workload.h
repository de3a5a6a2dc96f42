/* Runs the guest's main command. It starts once per boot, and any number of clients can attach to it. */
#ifndef STARDUST_WORKLOAD_H
#define STARDUST_WORKLOAD_H

#include "agent.h"

/* Handle operations 8 and 9, which start the main command and report its state. */
void workload_start(const struct frame *frame);
void workload_status(const struct frame *frame);
/* Creates the files that a start would create, for a guest whose command is held. */
void workload_prepare(const struct frame *frame);

void attach_open(const struct frame *frame);
void attach_input(struct stream *stream, const uint8_t *bytes, size_t length);
void attach_end_input(struct stream *stream);
/* Only detaches. */
void attach_close(struct stream *stream);
void workload_signal(uint32_t signal);
void workload_resize(uint16_t columns, uint16_t rows);

/* Reads the main command's output and forwards it, at the pace of the slowest reader. */
void workload_go_on(void);
/* Handles a process exit. Returns whether the process was the main command. */
bool workload_ended(pid_t pid, int status);
/* Sends a signal to the main command's process, but not to its children. */
void workload_ask_to_end(uint32_t signal);
/* Reports in the log if the kernel has killed a process other than the main command for lack of memory. */
void workload_report_kills(void);
/* Whether the main command has started and not exited. */
bool workload_is_running(void);
/* Whether the main command has exited and all of its output has been read. */
bool workload_is_over(void);
bool workload_has_started(void);
/* Whether the main command has exited, but not all of its output has reached the log. */
bool workload_is_draining(void);

#endif
