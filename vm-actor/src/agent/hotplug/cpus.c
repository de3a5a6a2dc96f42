/* Brings vCPUs online and takes them offline. The host names them by APIC id, because Linux assigns its own numbers. */
#define _GNU_SOURCE
#include "hotplug.h"

#include "../little.h"
#include "../sysfs.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define ONLINE "/sys/devices/system/cpu/cpu%d/online"

enum { MAX_CPUS = 1024, LINE_BYTES = 4096 };

/* Linux shows an APIC id only while its CPU is online, but never renumbers a CPU. All jobs share what they have seen. */
static struct cpu {
    bool known;
    unsigned int apic_id;
} *cpus;

static bool wanted[MAX_CPUS]; /* by APIC id */
static bool online[MAX_CPUS]; /* by Linux's number */

static void read_online(void) {
    char line[LINE_BYTES];
    unsigned int number = MAX_CPUS;
    unsigned int id;
    FILE *in = fopen("/proc/cpuinfo", "re");
    if (in == NULL) {
        job_exit(errno, "cannot read /proc/cpuinfo in the guest: %m");
    }
    memset(online, 0, sizeof online);
    while (fgets(line, sizeof line, in) != NULL) {
        if (sscanf(line, "processor : %u", &number) != 1 && sscanf(line, "apicid : %u", &id) == 1 && number < MAX_CPUS
            && id < MAX_CPUS) {
            cpus[number] = (struct cpu){true, id};
            online[number] = true;
        }
    }
    fclose(in);
}

/* Returns Linux's number for an APIC id, or -1 if that CPU has never been seen online. */
static int number_of(unsigned int id) {
    for (int i = 0; i < MAX_CPUS; i++) {
        if (cpus[i].known && cpus[i].apic_id == id) {
            return i;
        }
    }
    return -1;
}

static int possible_cpus(void) {
    int last = 0;
    sscanf(sysfs_read("/sys/devices/system/cpu/possible"), "0-%d", &last);
    return last < MAX_CPUS ? last + 1 : MAX_CPUS;
}

/* Tries the CPUs that may have this APIC id. Returns 0 once it is online, or an errno. */
static int try_online(unsigned int id, int possible) {
    int error = ENOENT;
    int number = number_of(id);
    if (number >= 0) {
        return online[number] || sysfs_write("1", ONLINE, number) ? 0 : errno;
    }
    for (int i = 0; i < possible && number_of(id) < 0; i++) {
        if (cpus[i].known) {
            continue;
        }
        if (sysfs_write("1", ONLINE, i)) {
            read_online();
        } else if (errno != ENOENT) {
            error = errno;
        }
    }
    return number_of(id) < 0 ? error : 0;
}

static void bring_online(unsigned int id, int possible) {
    int error;
    do {
        error = try_online(id, possible);
    } while (error != 0 && job_wait("/cpu/"));
    if (error == ENOENT) {
        job_exit(ETIMEDOUT, "the vCPU with APIC id %u did not appear in the guest. See 'dmesg' there, or restart the VM with more vCPUs", id);
    } else if (error != 0) {
        job_exit(error, "the guest cannot start the vCPU with APIC id %u: %s. See 'dmesg' in the guest", id, strerror(error));
    }
}

/* Returns the number of vCPUs. */
static int read_wanted(const struct frame *frame) {
    struct field field;
    int count = 0;
    for (size_t at = 0; next_field(frame, &at, &field) > 0;) {
        if (field.tag == T_VALUE) {
            uint64_t id = field.length <= sizeof id ? little_read(field.bytes, field.length) : MAX_CPUS;
            if (id >= MAX_CPUS) {
                job_exit(EINVAL, "an APIC id must be between 0 and %d", MAX_CPUS - 1);
            }
            count += !wanted[id];
            wanted[id] = true;
        }
    }
    if (!wanted[0]) {
        job_exit(EINVAL, "the first vCPU must stay online");
    }
    return count;
}

static void set_online(const struct frame *frame) {
    int possible = possible_cpus();
    int count = read_wanted(frame);
    if (count > possible) {
        job_exit(ENOSPC, "the guest cannot use %d vCPUs, because its kernel set a limit of %d when it booted. Restart the VM, and check"
                         " that its kernel arguments have no nr_cpus or possible_cpus", count, possible);
    }
    read_online();
    for (unsigned int id = 1; id < MAX_CPUS; id++) {
        if (wanted[id]) {
            bring_online(id, possible);
        }
    }
    for (int i = possible - 1; i > 0; i--) {
        while (online[i] && !wanted[cpus[i].apic_id] && !sysfs_write("0", ONLINE, i)) {
            int error = errno;
            if (error != EBUSY || !job_wait("/cpu/")) {
                job_exit(error, "the guest cannot take CPU %d offline: %s. See 'dmesg' in the guest", i, strerror(error));
            }
        }
    }
}

void cpus_set_online(const struct frame *frame) {
    if (cpus == NULL || cpus == MAP_FAILED) {
        cpus = mmap(NULL, MAX_CPUS * sizeof *cpus, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    }
    if (cpus == MAP_FAILED) {
        fail(frame->stream, errno, "the guest agent cannot list the vCPUs");
    } else {
        job_start(frame, set_online, NULL);
    }
}
