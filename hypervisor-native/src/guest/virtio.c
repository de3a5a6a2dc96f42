/* The test guest's virtio-mmio transport (virtio 1.2, section 4.2.2). */
#include "guest.h"

enum { MAGIC = 0x00, VERSION = 0x04, DEVICE_ID = 0x08, DEVICE_FEATURES = 0x10, DEVICE_FEATURES_SEL = 0x14,
       DRIVER_FEATURES = 0x20, DRIVER_FEATURES_SEL = 0x24, QUEUE_SEL = 0x30, QUEUE_NUM_MAX = 0x34, QUEUE_NUM = 0x38,
       QUEUE_READY = 0x44, QUEUE_NOTIFY = 0x50, INTERRUPT_STATUS = 0x60, INTERRUPT_ACK = 0x64, STATUS = 0x70,
       QUEUE_DESC = 0x80, QUEUE_DRIVER = 0x90, QUEUE_DEVICE = 0xa0, CONFIG = 0x100 };

uint32_t reg_read(struct reg reg)
{
	switch (reg.at ? reg.bytes : 0) {
	case 1:
		return *(volatile uint8_t *)reg.at;
	case 2:
		return *(volatile uint16_t *)reg.at;
	case 4:
		return mmio_read(reg.at);
	default:
		return 0;
	}
}

void reg_write(struct reg reg, uint32_t value)
{
	switch (reg.at ? reg.bytes : 0) {
	case 1:
		*(volatile uint8_t *)reg.at = value;
		break;
	case 2:
		*(volatile uint16_t *)reg.at = value;
		break;
	case 4:
		mmio_write(reg.at, value);
	}
}

bool mmio_device(const struct device *device, unsigned type, struct virtio *virtio)
{
	uint64_t base = device->base;
	if (mmio_read(base + MAGIC) != 0x74726976 || mmio_read(base + VERSION) != 2 || mmio_read(base + DEVICE_ID) != type)
		return false;
	*virtio = (struct virtio){
		.device_features_select = {base + DEVICE_FEATURES_SEL, 4},
		.device_features = {base + DEVICE_FEATURES, 4},
		.driver_features_select = {base + DRIVER_FEATURES_SEL, 4},
		.driver_features = {base + DRIVER_FEATURES, 4},
		.status = {base + STATUS, 4},
		.queue_select = {base + QUEUE_SEL, 4},
		.queue_max = {base + QUEUE_NUM_MAX, 4},
		.queue_size = {base + QUEUE_NUM, 4},
		.queue_ready = {base + QUEUE_READY, 4},
		.interrupt_status = {base + INTERRUPT_STATUS, 4},
		.interrupt_ack = {base + INTERRUPT_ACK, 4},
		.queue_desc = base + QUEUE_DESC,
		.queue_driver = base + QUEUE_DRIVER,
		.queue_device = base + QUEUE_DEVICE,
		.notify = {base + QUEUE_NOTIFY, 4},
		.config = base + CONFIG,
	};
	return true;
}
