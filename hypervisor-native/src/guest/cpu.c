/* Programs the test guest's interrupt controllers and LAPIC timer from user mode. */
#include "guest.h"

enum { TIMER_VECTOR = 0x40, DISK_VECTOR = DISK_MESSAGE_DATA, SPURIOUS_VECTOR = 0xff };

#define LAPIC 0xfee00000UL
#define LAPIC_SPURIOUS (LAPIC + 0xf0)
#define LAPIC_LVT_TIMER (LAPIC + 0x320)
#define LAPIC_TIMER_COUNT (LAPIC + 0x380)
#define LAPIC_TIMER_LEFT (LAPIC + 0x390)
#define LAPIC_TIMER_DIVIDE (LAPIC + 0x3e0)
#define IOAPIC_SELECT 0xfec00000UL
#define IOAPIC_WINDOW 0xfec00010UL

extern const uint64_t exceptions[32];
extern volatile uint64_t pdpt[512];
extern const char on_timer[], on_disk[], on_spurious[];
extern struct gate {
	uint16_t low, selector, flags, middle;
	uint32_t high, zero;
} idt[256];

uint64_t tsc_khz;

static void set_gate(unsigned vector, uint64_t handler)
{
	idt[vector] = (struct gate){
		.low = handler, .selector = 0x10, .flags = 0x8e00, .middle = handler >> 16, .high = handler >> 32};
}

void cpu_init(void)
{
	for (unsigned v = 0; v < 32; v++)
		set_gate(v, exceptions[v]);
	set_gate(TIMER_VECTOR, (uint64_t)on_timer);
	set_gate(DISK_VECTOR, (uint64_t)on_disk);
	set_gate(SPURIOUS_VECTOR, (uint64_t)on_spurious);
	mmio_write(LAPIC_SPURIOUS, 0x100 | SPURIOUS_VECTOR); /* it starts disabled */
	mmio_write(LAPIC_TIMER_DIVIDE, 0xb);		     /* by 1: KVM and QEMU then count nanoseconds */
	mmio_write(LAPIC_LVT_TIMER, TIMER_VECTOR);	     /* one shot */
}

/* As entry.S maps the first 4 GiB. What was not there is in no TLB. */
uint64_t map_high(uint64_t tables, uint64_t bytes)
{
	enum { ENTRIES = 512, LARGE_PAGE = 2 << 20, FIRST = HIGH / (1UL << 30) };
	uint64_t count = (bytes + ENTRIES * (uint64_t)LARGE_PAGE - 1) / (ENTRIES * (uint64_t)LARGE_PAGE);
	if (count > ENTRIES - FIRST)
		panic("memory beyond %lu GiB is more than this guest maps", (uint64_t)ENTRIES);
	uint64_t *entry = (uint64_t *)tables;
	for (uint64_t i = 0; i < count * ENTRIES; i++)
		*entry++ = (HIGH + i * LARGE_PAGE) | 0xe7;
	for (uint64_t i = 0; i < count; i++)
		pdpt[FIRST + i] = (tables + i * PAGE) | 0x27;
	return tables + count * PAGE;
}

uint64_t measure_tsc_khz(void)
{
	enum { NS = 50000000 };
	mmio_write(LAPIC_LVT_TIMER, 1 << 16 | TIMER_VECTOR); /* masked */
	mmio_write(LAPIC_TIMER_COUNT, UINT32_MAX);
	uint64_t from = now(), first = mmio_read(LAPIC_TIMER_LEFT), left;
	while ((left = mmio_read(LAPIC_TIMER_LEFT)) > first - NS)
		;
	uint64_t khz = (now() - from) * 1000000 / (first - left);
	mmio_write(LAPIC_TIMER_COUNT, 0);
	mmio_write(LAPIC_LVT_TIMER, TIMER_VECTOR);
	return khz;
}

/* Edge triggered, fixed, to APIC 0. */
void route_gsi_to_disk(unsigned gsi)
{
	mmio_write(IOAPIC_SELECT, 0x10 + 2 * gsi + 1);
	mmio_write(IOAPIC_WINDOW, 0);
	mmio_write(IOAPIC_SELECT, 0x10 + 2 * gsi);
	mmio_write(IOAPIC_WINDOW, DISK_VECTOR);
}

void timer_arm(uint64_t ticks)
{
	uint64_t ns = ticks * 1000000 / tsc_khz;
	mmio_write(LAPIC_TIMER_COUNT, ns ? ns : 1);
}
