/*
 * The test guest's virtio-blk driver (virtio 1.2, section 5.2). It uses one queue with a fixed descriptor chain per
 * slot.
 */
#include "guest.h"

enum { ACKNOWLEDGE = 1, DRIVER = 2, DRIVER_OK = 4, FEATURES_OK = 8 };
enum { NEXT = 1, DEVICE_WRITES = 2 };
enum { QUEUE_SIZE = 32 };
#define F_FLUSH (1UL << 9)
#define F_VERSION_1 (1UL << 32)
#define F_SHARING (7UL << 56)

static struct {
	struct {
		uint64_t address;
		uint32_t bytes;
		uint16_t flags, next;
	} desc[QUEUE_SIZE];
	struct {
		uint16_t flags, index, ring[QUEUE_SIZE], event;
	} avail;
	struct {
		uint16_t flags, index;
		struct {
			uint32_t id, bytes;
		} ring[QUEUE_SIZE];
	} used __attribute__((aligned(4)));
} volatile queue __attribute__((aligned(16)));

static struct {
	uint32_t type, in_sector;
	uint64_t sector;
} header[SLOTS] __attribute__((aligned(16)));
static volatile uint8_t status[SLOTS];
static bool in_flight[SLOTS];
uint8_t blk_buffer[SLOTS][BUFFER] __attribute__((aligned(4096)));

static struct virtio disk;
static uint64_t features, capacity;
static uint16_t collected;
static uint64_t acknowledged; /* the last acknowledged value of disk_irqs */

static void write_address(uint64_t at, volatile void *p)
{
	mmio_write(at, (uint64_t)p);
	mmio_write(at + 4, (uint64_t)p >> 32);
}

static void negotiate(void)
{
	reg_write(disk.status, 0);
	reg_write(disk.status, ACKNOWLEDGE | DRIVER);
	for (unsigned i = 0; i < 2; i++) {
		reg_write(disk.device_features_select, i);
		features |= (uint64_t)reg_read(disk.device_features) << 32 * i;
	}
	if (!(features & F_VERSION_1))
		panic("disk: the device does not offer VIRTIO_F_VERSION_1");
	features &= F_VERSION_1 | F_FLUSH | (options.disk_map ? F_SHARING : 0);
	for (unsigned i = 0; i < 2; i++) {
		reg_write(disk.driver_features_select, i);
		reg_write(disk.driver_features, features >> 32 * i);
	}
	reg_write(disk.status, ACKNOWLEDGE | DRIVER | FEATURES_OK);
	if (!(reg_read(disk.status) & FEATURES_OK))
		panic("disk: the device refused the features %016lx", features);
}

void blk_init(const struct virtio *device)
{
	disk = *device;
	negotiate();
	reg_write(disk.queue_select, 0);
	if (reg_read(disk.queue_max) < QUEUE_SIZE)
		panic("disk: a queue of %lu is needed", (uint64_t)QUEUE_SIZE);
	for (unsigned s = 0; s < SLOTS; s++) {
		queue.desc[3 * s].address = (uint64_t)&header[s];
		queue.desc[3 * s].bytes = sizeof header[s];
		queue.desc[3 * s].flags = NEXT;
		queue.desc[3 * s + 1].address = (uint64_t)blk_buffer[s];
		queue.desc[3 * s + 1].next = 3 * s + 2;
		queue.desc[3 * s + 2].address = (uint64_t)&status[s];
		queue.desc[3 * s + 2].bytes = 1;
		queue.desc[3 * s + 2].flags = DEVICE_WRITES;
	}
	reg_write(disk.queue_size, QUEUE_SIZE);
	reg_write(disk.queue_message, 0);
	write_address(disk.queue_desc, queue.desc);
	write_address(disk.queue_driver, &queue.avail);
	write_address(disk.queue_device, &queue.used);
	reg_write(disk.queue_ready, 1);
	reg_write(disk.status, ACKNOWLEDGE | DRIVER | FEATURES_OK | DRIVER_OK);
	capacity = (mmio_read(disk.config) | (uint64_t)mmio_read(disk.config + 4) << 32) * SECTOR;
}

uint64_t blk_bytes(void) { return capacity; }

bool blk_can_flush(void) { return features & F_FLUSH; }

bool blk_can_share(void) { return (features & F_SHARING) == F_SHARING; }

uint32_t blk_config(unsigned offset) { return mmio_read(disk.config + offset); }

static void offer(unsigned slot, enum blk_type type, uint64_t at)
{
	header[slot].type = type;
	header[slot].in_sector = at % SECTOR;
	header[slot].sector = at / SECTOR;
	status[slot] = 0xff;
	in_flight[slot] = true;
	queue.avail.ring[queue.avail.index % QUEUE_SIZE] = 3 * slot;
	asm volatile("" : : : "memory"); /* x86 keeps stores in order; the compiler must as well */
	queue.avail.index++;
	asm volatile("mfence" : : : "memory");
	reg_write(disk.notify, 0);
}

void blk_submit(unsigned slot, enum blk_type type, uint64_t at, size_t bytes)
{
	queue.desc[3 * slot].next = 3 * slot + (type == BLK_FLUSH ? 2 : 1);
	queue.desc[3 * slot + 1].bytes = bytes;
	queue.desc[3 * slot + 1].flags = NEXT | (type == BLK_READ ? DEVICE_WRITES : 0);
	offer(slot, type, at);
}

/* Inserts a spare descriptor after the header of slot 0. */
static void insert(unsigned spare, const void *buffer, size_t bytes, uint16_t flags)
{
	if (!bytes)
		return;
	queue.desc[spare].address = (uint64_t)buffer;
	queue.desc[spare].bytes = bytes;
	queue.desc[spare].flags = NEXT | flags;
	queue.desc[spare].next = queue.desc[0].next;
	queue.desc[0].next = spare;
}

uint8_t blk_call(enum blk_type type, uint64_t at, const void *in, size_t in_bytes, void *out, size_t out_bytes)
{
	uint8_t result;
	queue.desc[0].next = 2;
	insert(3 * SLOTS, out, out_bytes, DEVICE_WRITES);
	insert(3 * SLOTS + 1, in, in_bytes, 0);
	offer(0, type, at);
	while (blk_collect(&result) < 0)
		blk_wait();
	return result;
}

int blk_collect(uint8_t *result)
{
	if (acknowledged != disk_irqs) { /* acknowledge before reading the ring, or a completion could be missed */
		acknowledged = disk_irqs;
		reg_write(disk.interrupt_ack, reg_read(disk.interrupt_status));
	}
	if (queue.used.index == collected)
		return -1;
	asm volatile("" : : : "memory");
	uint32_t id = queue.used.ring[collected++ % QUEUE_SIZE].id;
	if (id % 3 || id / 3 >= SLOTS || !in_flight[id / 3])
		panic("disk: the device returned chain %lu, which is not in flight", (uint64_t)id);
	in_flight[id / 3] = false;
	*result = status[id / 3];
	return id / 3;
}

void blk_wait(void)
{
	for (;;) {
		uint64_t seen = irqs;
		if (queue.used.index != collected)
			return;
		idle(seen);
	}
}
