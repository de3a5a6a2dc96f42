/* The copy and hash loops for migrated pages. They are in C because workers run without an optimizing JIT,
 * and Java cannot prefetch. */
#include <emmintrin.h>
#include <stdint.h>

#define PAGE 4096
#define LINE 64
#define WORDS (PAGE / 8)

/* Copies a page and returns a bit for each non-zero line. Reads each byte once, because the guest may be writing. */
uint64_t page_copy(const volatile __m128i_u *from, __m128i *to)
{
	uint64_t mask = 0;
	for (int line = 0; line < PAGE / LINE; line++, from += 4, to += 4) {
		/* The following page is probably copied next, and the CPU prefetches only within a page. */
		__builtin_prefetch((const void *)((uintptr_t)from + PAGE));
		__m128i a = from[0], b = from[1], c = from[2], d = from[3];
		to[0] = a, to[1] = b, to[2] = c, to[3] = d;
		int zeros = _mm_movemask_epi8(_mm_cmpeq_epi8(a | b | c | d, _mm_setzero_si128()));
		mask |= (uint64_t)(zeros != 0xffff) << line;
	}
	return mask;
}

/*
 * Reduces each page to a 64-byte block: two NH sums over 64-bit words, the second with the key shifted by two
 * words, followed by zeros. The key has WORDS + 2 words.
 */
void pages_condense(const uint64_t *key, const uint64_t *page, long count, uint64_t *block)
{
	for (; count > 0; count--, page += WORDS, block += 8) {
		unsigned __int128 one = 0, two = 0;
#pragma GCC unroll 4
		for (int i = 0; i < WORDS; i += 2) {
			one += (unsigned __int128)(page[i] + key[i]) * (page[i + 1] + key[i + 1]);
			two += (unsigned __int128)(page[i] + key[i + 2]) * (page[i + 1] + key[i + 3]);
		}
		block[0] = one, block[1] = one >> 64, block[2] = two, block[3] = two >> 64;
		block[4] = block[5] = block[6] = block[7] = 0;
	}
}
