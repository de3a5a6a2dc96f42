/* The guest's part of adding and removing vCPUs, memory and devices. */
#ifndef STARDUST_HOTPLUG_H
#define STARDUST_HOTPLUG_H

#include "job.h"

/* Enables hotplug. An agent that runs on a host, for a test, must not change that host's hardware. */
void hotplug_allow(void);
/* Handles a call. Returns false if it is not a hotplug operation. */
bool hotplug_call(const struct frame *frame);
/* Loads a virtio driver or a file system if necessary, and probes new devices. Returns NULL, or the cause and the remedy. */
const char *hotplug_load(const char *driver);
/* Chooses how added memory goes online. Call it before virtio_mem is loaded. Returns false and sets errno on failure. */
bool memory_set_policy(void);

/* These run in the agent and start their own jobs. */
void cpus_set_online(const struct frame *frame);
void interface_configure(const struct frame *frame);
void interface_release(const struct frame *frame);

/* These run as jobs. */
job_step memory_await, disk_await, disk_grow, disk_release, folder_release, interface_await;

#endif
