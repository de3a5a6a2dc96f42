/* Shuts the guest down when its main command has exited and no host is connected any more. */
#ifndef STARDUST_ABANDON_H
#define STARDUST_ABANDON_H

/* Call this when the host connects or disconnects, or the main command exits. */
void abandon_look(void);

#endif
