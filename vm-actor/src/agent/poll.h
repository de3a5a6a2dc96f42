/* The event loop: waits for file descriptors and timers. */
#ifndef STARDUST_POLL_H
#define STARDUST_POLL_H

#include <stdbool.h>
#include <stdint.h>

/* Returns the milliseconds since boot. */
int64_t now_ms(void);

/* Calls `ready` when one of these events occurs. Each descriptor has at most one callback. */
void watch(int fd, short events, void (*ready)(void *context, short events), void *context);
void unwatch(int fd);

/* A one-shot timer. */
struct timer {
    void (*fire)(void);
    int64_t due_ms;
    bool set;
    struct timer *next;
};

void timer_set(struct timer *timer, int64_t delay_ms);
void timer_stop(struct timer *timer);

/* Waits for an event or a timer and runs the callbacks. */
void poll_once(void);

#endif
