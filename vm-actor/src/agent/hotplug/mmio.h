/*
 * Linux never removes a virtio-mmio slot of Stardust's VMM, so the agent unbinds and binds the slot's driver as devices come
 * and go. These functions have no effect on PCI devices.
 */
#ifndef STARDUST_HOTPLUG_MMIO_H
#define STARDUST_HOTPLUG_MMIO_H

#include <stdint.h>

/* Probes the slots that have been unbound. */
void mmio_rescan(void);
/* Unbinds the slots whose device has no driver. The host may have replaced such a device without a release. */
void mmio_forget_unused(void);
/* In a job: unbinds the slot of /sys/class/CLASS/NAME. */
void mmio_release(const char *class, const char *name);
/* In a job: unbinds a slot by number. Linux before 6.9 does not show which virtio-fs device has which tag. */
void mmio_release_slot(uint64_t slot);

#endif
