/*
 * Each vCPU runs one process that fills its vector registers once. Linux reloads them from memory only after another process
 * has used the vCPU, so a VMM that loses them is noticed. From then on, the process must not touch them itself: the compiler is
 * restricted to general registers, buffers are volatile so that no loop becomes a memcpy, and the only library call is syscall().
 */
#pragma GCC target("general-regs-only")
#define _GNU_SOURCE
#include "selftest.h"

#include "modules.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <netpacket/packet.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum { MAX_CPUS = 2, BLOCK_BYTES = 4096, FRAME_BYTES = 1400, ROUND_MS = 100, RESEND_MS = 500 };
/* The first of the two EtherTypes for local experiments. Each vCPU uses its own. */
enum { ETHER_TYPE = 0x88b5 };
/* The bytes in each set of registers. AVX-512 includes 16 bits of each mask register. */
enum vectors { SSE = 16 * 16, AVX = 16 * 32, AVX512 = 32 * 64 + 8 * 2 };

#define EIGHT "0,1,2,3,4,5,6,7"
#define SIXTEEN EIGHT ",8,9,10,11,12,13,14,15"
#define THIRTY_TWO SIXTEEN ",16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31"
#define EACH(numbers, instruction) __asm__ volatile(".irp n," numbers "\n" instruction "\n.endr" : : "r"(buffer) : "memory")

static _Alignas(BLOCK_BYTES) volatile uint8_t buffer[BLOCK_BYTES];

static _Noreturn void fail(const char *what, const char *why) {
    dprintf(1, "selftest:failed:%s: %s\n", what, why);
    while (true) {
        pause();
    }
}

static void require(bool succeeded, const char *what) {
    if (!succeeded) {
        fail(what, strerror(errno));
    }
}

static uint8_t pattern(unsigned seed, unsigned at) {
    return (uint8_t)(seed + at * 7 + at / 256);
}

static void fill(unsigned seed) {
    for (unsigned at = 0; at < BLOCK_BYTES; at++) {
        buffer[at] = pattern(seed, at);
    }
}

static void expect(unsigned seed, unsigned bytes, const char *what) {
    for (unsigned at = 0; at < bytes; at++) {
        if (buffer[at] != pattern(seed, at)) {
            char why[64];
            snprintf(why, sizeof why, "byte %u is %u instead of %u", at, buffer[at], pattern(seed, at));
            fail(what, why);
        }
    }
}

static void load_vectors(enum vectors vectors) {
    if (vectors == AVX512) {
        EACH(THIRTY_TWO, "vmovdqu64 \\n*64(%0), %%zmm\\n");
        EACH(EIGHT, "kmovw 2048+\\n*2(%0), %%k\\n");
    } else if (vectors == AVX) {
        EACH(SIXTEEN, "vmovdqu \\n*32(%0), %%ymm\\n");
    } else {
        EACH(SIXTEEN, "movdqu \\n*16(%0), %%xmm\\n");
    }
}

static void check_vectors(enum vectors vectors, unsigned seed) {
    fill(~seed);
    if (vectors == AVX512) {
        EACH(THIRTY_TWO, "vmovdqu64 %%zmm\\n, \\n*64(%0)");
        EACH(EIGHT, "kmovw %%k\\n, 2048+\\n*2(%0)");
    } else if (vectors == AVX) {
        EACH(SIXTEEN, "vmovdqu %%ymm\\n, \\n*32(%0)");
    } else {
        EACH(SIXTEEN, "movdqu %%xmm\\n, \\n*16(%0)");
    }
    expect(seed, vectors, "the vector registers changed");
}

/* Reads the block of the previous round, and writes that of this round. */
static void check_disk(long disk, long offset, unsigned round) {
    if (round > 0) {
        fill(round);
        require(syscall(SYS_pread64, disk, buffer, (long)BLOCK_BYTES, offset) == BLOCK_BYTES, "cannot read the disk");
        expect(round - 1, BLOCK_BYTES, "the disk returned wrong data");
    }
    fill(round);
    require(syscall(SYS_pwrite64, disk, buffer, (long)BLOCK_BYTES, offset) == BLOCK_BYTES, "cannot write the disk");
}

/* The host returns each frame. A save may lose a frame, and a late reply may belong to an earlier round. */
static void check_network(int link, const struct sockaddr_ll *peer, unsigned round) {
    struct pollfd reply = {.fd = link, .events = POLLIN};
    while (true) {
        fill(round);
        syscall(SYS_sendto, link, buffer, (long)FRAME_BYTES, 0, peer, sizeof *peer);
        while (syscall(SYS_poll, &reply, 1L, RESEND_MS) > 0) {
            fill(~round);
            require(syscall(SYS_read, link, buffer, (long)FRAME_BYTES) >= 0, "cannot receive a frame");
            expect(buffer[0], FRAME_BYTES, "the network returned wrong data");
            if (buffer[0] == pattern(round, 0)) {
                return;
            }
        }
    }
}

static int open_link(struct sockaddr_ll *peer) {
    struct ifreq request = {.ifr_name = "eth0", .ifr_flags = IFF_UP};
    int link = socket(AF_PACKET, SOCK_DGRAM, 0);
    if (link < 0) {
        modules_for("later");
        link = socket(AF_PACKET, SOCK_DGRAM, 0);
    }
    require(link >= 0, "cannot open a packet socket");
    require(ioctl(link, SIOCSIFFLAGS, &request) == 0 && ioctl(link, SIOCGIFINDEX, &request) == 0, "cannot start eth0");
    peer->sll_ifindex = request.ifr_ifindex;
    memset(peer->sll_addr, 0xff, peer->sll_halen);
    require(bind(link, (struct sockaddr *)peer, sizeof *peer) == 0, "cannot bind to eth0");
    return link;
}

static _Noreturn void run_on(unsigned cpu, enum vectors vectors, bool devices) {
    struct sockaddr_ll peer = {.sll_family = AF_PACKET, .sll_protocol = htons((uint16_t)(ETHER_TYPE + cpu)), .sll_halen = 6};
    unsigned long mask = 1UL << cpu;
    char line[32];
    long length = snprintf(line, sizeof line, "selftest:round:%u\n", cpu);
    require(syscall(SYS_sched_setaffinity, 0, sizeof mask, &mask) == 0, "a vCPU is offline");
    int link = devices ? open_link(&peer) : -1;
    int disk = devices ? open("/dev/vda", O_RDWR | O_DIRECT | O_DSYNC) : -1;
    require(!devices || disk >= 0, "cannot open /dev/vda");
    fill(cpu + 1);
    load_vectors(vectors);
    for (unsigned round = 0;; round++) {
        if (devices) {
            check_disk(disk, cpu * BLOCK_BYTES, round);
            check_network(link, &peer, round);
        }
        check_vectors(vectors, cpu + 1);
        syscall(SYS_write, 1, line, length);
        syscall(SYS_poll, NULL, 0L, ROUND_MS);
    }
}

void selftest_run(bool devices) {
    enum vectors vectors = __builtin_cpu_supports("avx512f") ? AVX512 : __builtin_cpu_supports("avx") ? AVX : SSE;
    int status = 0;
    dprintf(1, "selftest:vectors:%s\n", vectors == AVX512 ? "AVX-512" : vectors == AVX ? "AVX" : "SSE");
    for (unsigned cpu = 0; cpu < MAX_CPUS && (devices || cpu < sysconf(_SC_NPROCESSORS_ONLN)); cpu++) {
        pid_t child = fork();
        require(child >= 0, "cannot start a process");
        if (child == 0) {
            run_on(cpu, vectors, devices);
        }
    }
    wait(&status);
    fail("the test program crashed", strsignal(WTERMSIG(status)));
}
