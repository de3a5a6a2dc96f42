/*
 * Uses the disk sharing extension (docs/reference/disk-sharing.md). It maps the first chunks of the disk and compares
 * them with ordinary reads. At every heartbeat it tries to overwrite them, and checks them again.
 */
#include "guest.h"

enum { VOLUME_HASH = 136, SHARED_REGIONS = 168 };
enum { OK = 0, NO_SUCH_CHUNK = 0x53, NO_WINDOW = 0x54 };
enum { SHARED = 1, MAX_MAPPINGS = 1024, MAX_PREFETCH_SECTORS = 1 << 18 };

struct extent {
	uint64_t offset;
	uint32_t bytes, kind;
	uint8_t hash[32];
};
struct place {
	uint8_t *address;
	uint64_t bytes;
};

static struct place places[MAX_MAPPINGS];
static uint64_t sums[MAX_MAPPINGS], count;

static void expect(const char *request, uint64_t status, uint64_t expected)
{
	if (status != expected)
		panic("disk_map: %s returned status %lu instead of %lu", request, status, expected);
}

static uint64_t checksum(const volatile uint8_t *data, uint64_t bytes)
{
	uint64_t sum = 0;
	while (bytes--)
		sum = sum * 33 + *data++;
	return sum;
}

static uint8_t request_map(const struct extent *chunk)
{
	return blk_call(BLK_MAP, chunk->offset, chunk->hash, sizeof chunk->hash, &places[count], sizeof *places);
}

/* Returns false if the window is full. */
static bool map(struct extent *chunk)
{
	uint64_t skip = chunk->offset % SECTOR, start = chunk->offset - skip;
	uint8_t status = request_map(chunk);
	if (status == NO_WINDOW)
		return false;
	expect("map", status, OK);
	expect("unmap", blk_call(BLK_UNMAP, chunk->offset, chunk->hash, sizeof chunk->hash, NULL, 0), OK);
	if (checksum(places[count].address, chunk->bytes))
		panic("disk_map: the chunk at byte %lu is visible after unmap", chunk->offset);
	expect("map", request_map(chunk), OK);
	chunk->hash[0] ^= 1;
	expect("map with a wrong hash", request_map(chunk), NO_SUCH_CHUNK);
	expect("read", blk_call(BLK_READ, start, NULL, 0, blk_buffer[0], (skip + chunk->bytes + SECTOR - 1) & -SECTOR), OK);
	if (blk_call(BLK_WRITE, start, blk_buffer[0], SECTOR, NULL, 0) == OK)
		panic("disk_map: the disk accepted a write to the mapped chunk at byte %lu", chunk->offset);
	sums[count++] = checksum(blk_buffer[0] + skip, chunk->bytes);
	return true;
}

void sharing_start(void)
{
	if (!blk_can_share())
		panic("disk_map: a disk with the sharing extension is needed");
	uint64_t sectors = blk_bytes() / SECTOR, bytes = 0, volume = 0;
	uint64_t range[2] = {0, sectors < MAX_PREFETCH_SECTORS ? sectors : MAX_PREFETCH_SECTORS};
	expect("prefetch", blk_call(BLK_PREFETCH, 0, range, sizeof range, NULL, 0), OK);
	struct extent extent;
	for (uint64_t at = 0; at < blk_bytes() && count < options.disk_map; at = extent.offset + extent.bytes) {
		expect("query", blk_call(BLK_QUERY, at, NULL, 0, &extent, sizeof extent), OK);
		if (extent.kind != SHARED)
			continue;
		if (!map(&extent))
			break;
		bytes += extent.bytes;
	}
	for (unsigned i = 0; i < 8; i += 4)
		volume = volume << 32 | __builtin_bswap32(blk_config(VOLUME_HASH + i));
	print("disk mapped=%lu bytes=%lu volume=%016lx\n", (uint64_t)blk_config(SHARED_REGIONS), bytes, volume);
}

void sharing_check(void)
{
	for (uint64_t i = 0; i < count; i++) {
		volatile uint8_t *data = places[i].address;
		*data = ~*data;
		if (checksum(data, places[i].bytes) != sums[i]) {
			disk_errors++;
			if (may_complain())
				print("error disk mapping at=%016lx\n", (uint64_t)data);
		}
		stamp(0);
	}
}
