/* Dispatches the host's requests on a connection. */
#ifndef STARDUST_REQUESTS_H
#define STARDUST_REQUESTS_H

#include "agent.h"

/* Resets the state for a new connection, which must start with a handshake. */
void requests_begin(void);
void request(const struct frame *frame);
/* Whether the host has violated the protocol. */
bool requests_are_over(void);
/* Sends more data on all streams, as far as flow control allows. */
void requests_go_on(void);

#endif
