/*
 * Keeps commands and attachments alive while their VM migrates. The source host suspends a stream, returns the output that its
 * client has not read, and parks the stream under a key. The session's whole state is then in the guest's memory, and any later
 * connection can resume it.
 */
#ifndef STARDUST_PARKING_H
#define STARDUST_PARKING_H

#include "agent.h"

/* Stops all frames of a stream. If the frame has an exit status, it opens a stream for a command that has already exited. */
void parking_suspend(const struct frame *frame);
/* Stores output that the host has returned on a suspended stream. Returns false if the host exceeded the window. */
bool parking_store(struct stream *stream, const struct frame *frame);
/* Detaches a suspended stream from the connection. */
void parking_park(struct stream *stream);
/* Continues a parked stream under the frame's stream number. */
void parking_resume(const struct frame *frame);
/* Responds with the keys of all parked streams. */
void parking_list(uint32_t number);
void parking_free(struct parking *parking);

#endif
