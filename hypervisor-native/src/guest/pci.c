/*
 * The test guest's virtio PCI transport (virtio 1.2, section 4.1). It scans only bus 0 and uses the addresses that the
 * firmware assigned. Interrupts use MSI-X, which needs neither routing nor acknowledgement at the device.
 */
#include "guest.h"

enum { ADDRESS_PORT = 0xcf8, DATA_PORT = 0xcfc, SLOTS_OF_BUS = 32 };
enum { ID = 0x00, COMMAND = 0x04, BARS = 0x10, CAPABILITIES = 0x34, VENDOR = 0x1af4, MODERN = 0x1040 };
enum { MEMORY_AND_BUS_MASTER = 6, BAR_64_BIT = 4, HAS_CAPABILITIES = 1 << 20 };
enum { OF_VENDOR = 0x09, MSIX = 0x11, MSIX_ENABLE = 1U << 31 };
enum { COMMON_CONFIG = 1, NOTIFY = 2, DEVICE_CONFIG = 4 }; /* cfg_type of a virtio capability */

static uint32_t read(unsigned slot, unsigned at)
{
	out32(ADDRESS_PORT, 1U << 31 | slot << 11 | (at & ~3U));
	return in32(DATA_PORT);
}

static void write(unsigned slot, unsigned at, uint32_t value)
{
	out32(ADDRESS_PORT, 1U << 31 | slot << 11 | (at & ~3U));
	out32(DATA_PORT, value);
}

/* Before 1.0 the id was another; devices that speak both versions still have it. */
static bool is(uint32_t id, unsigned type)
{
	unsigned device = id >> 16;
	return (id & 0xffff) == VENDOR && (device == MODERN + type || (type == BLOCK_DEVICE && device == 0x1001));
}

static uint64_t address(unsigned slot, unsigned bar, uint32_t offset)
{
	if (bar > 5)
		panic("pci: slot %lu has a register in BAR %lu", (uint64_t)slot, (uint64_t)bar);
	uint32_t low = read(slot, BARS + 4 * bar);
	uint64_t base = low & ~0xfU;
	if ((low & 7) == BAR_64_BIT && bar < 5)
		base |= (uint64_t)read(slot, BARS + 4 * bar + 4) << 32;
	if (!base || base + offset >= 1UL << 32)
		panic("pci: BAR %lu of slot %lu is at %016lx", (uint64_t)bar, (uint64_t)slot, base);
	return base + offset;
}

/* One message for all that it has to tell. */
static void enable_message(unsigned slot, unsigned capability)
{
	uint32_t table = read(slot, capability + 4);
	uint64_t entry = address(slot, table & 7, table & ~7U);
	mmio_write(entry, DISK_MESSAGE_ADDRESS);
	mmio_write(entry + 4, 0);
	mmio_write(entry + 8, DISK_MESSAGE_DATA);
	mmio_write(entry + 12, 0); /* not masked */
	write(slot, capability, read(slot, capability) | MSIX_ENABLE);
}

static void common_config(uint64_t at, struct virtio *virtio)
{
	virtio->device_features_select = (struct reg){at + 0, 4};
	virtio->device_features = (struct reg){at + 4, 4};
	virtio->driver_features_select = (struct reg){at + 8, 4};
	virtio->driver_features = (struct reg){at + 12, 4};
	virtio->status = (struct reg){at + 20, 1};
	virtio->queue_select = (struct reg){at + 22, 2};
	virtio->queue_max = virtio->queue_size = (struct reg){at + 24, 2};
	virtio->queue_message = (struct reg){at + 26, 2};
	virtio->queue_ready = (struct reg){at + 28, 2};
	virtio->queue_desc = at + 32;
	virtio->queue_driver = at + 40;
	virtio->queue_device = at + 48;
}

static void setup(unsigned slot, struct virtio *virtio)
{
	*virtio = (struct virtio){0};
	write(slot, COMMAND, (read(slot, COMMAND) & 0xffff) | MEMORY_AND_BUS_MASTER);
	unsigned at = read(slot, COMMAND) & HAS_CAPABILITIES ? read(slot, CAPABILITIES) & 0xfc : 0;
	for (unsigned seen = 0; at && seen < 48; seen++) {
		uint32_t head = read(slot, at);
		if ((head & 0xff) == MSIX)
			enable_message(slot, at);
		if ((head & 0xff) == OF_VENDOR) {
			unsigned kind = head >> 24, bar = read(slot, at + 4) & 0xff;
			uint32_t offset = read(slot, at + 8);
			if (kind == COMMON_CONFIG)
				common_config(address(slot, bar, offset), virtio);
			else if (kind == NOTIFY) /* queue 0 comes first, regardless of the multiplier */
				virtio->notify = (struct reg){address(slot, bar, offset), 2};
			else if (kind == DEVICE_CONFIG)
				virtio->config = address(slot, bar, offset);
		}
		at = head >> 8 & 0xfc;
	}
	if (!virtio->status.at || !virtio->notify.at || !virtio->config)
		panic("pci: the device in slot %lu speaks no virtio 1.0", (uint64_t)slot);
}

/* Where nobody answers, all bits are set; the first slot is always taken, by the bridge to the processor. */
bool has_pci(void) { return read(0, ID) != UINT32_MAX; }

bool next_pci_device(unsigned *slot, unsigned type, struct virtio *virtio)
{
	while (*slot < SLOTS_OF_BUS) {
		unsigned at = (*slot)++;
		if (is(read(at, ID), type)) {
			setup(at, virtio);
			return true;
		}
	}
	return false;
}
