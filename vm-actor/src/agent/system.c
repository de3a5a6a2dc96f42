/* Guest-wide operations: metrics, clock, file system freeze and shutdown. */
#define _GNU_SOURCE
#include "agent.h"
#include "container.h"
#include "deferred.h"
#include "early.h"
#include "files.h"
#include "filesystems.h"
#include "hold.h"
#include "hotplug/hotplug.h"
#include "identity.h"
#include "network.h"
#include "nfs/nfs.h"
#include "nfs/wal.h"
#include "parking.h"
#include "persistent/persistent.h"
#include "poll.h"
#include "power.h"
#include "resolver.h"
#include "sandbox/sandbox.h"
#include "setup.h"
#include "sharing/sharing.h"
#include "volumes.h"
#include "workload.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

enum { LINE_BYTES = 1024, FREEZE_LIMIT_S = 60 };

static void done(uint32_t stream) {
    send_frame(F_DONE, stream, NULL, 0);
}

/* --- metrics --- */

static void metric(struct fields *fields, const char *name, uint64_t value) {
    add_text(fields, T_NAME, name);
    add_number(fields, T_VALUE, value);
}

static void memory(struct fields *fields) {
    FILE *in = fopen("/proc/meminfo", "re");
    char line[LINE_BYTES];
    unsigned long long kib;
    while (in != NULL && fgets(line, sizeof line, in) != NULL) {
        if (sscanf(line, "MemTotal: %llu", &kib) == 1) {
            metric(fields, "memory_total_bytes", kib << 10);
        } else if (sscanf(line, "MemAvailable: %llu", &kib) == 1) {
            metric(fields, "memory_available_bytes", kib << 10);
        }
    }
    if (in != NULL) {
        fclose(in);
    }
}

static void load(struct fields *fields) {
    FILE *in = fopen("/proc/loadavg", "re");
    double one;
    double five;
    double fifteen;
    if (in != NULL && fscanf(in, "%lf %lf %lf", &one, &five, &fifteen) == 3) {
        metric(fields, "load_1m_thousandths", (uint64_t)(one * 1000));
        metric(fields, "load_5m_thousandths", (uint64_t)(five * 1000));
        metric(fields, "load_15m_thousandths", (uint64_t)(fifteen * 1000));
    }
    if (in != NULL) {
        fclose(in);
    }
    struct timespec up;
    if (clock_gettime(CLOCK_BOOTTIME, &up) == 0) {
        metric(fields, "uptime_ms", (uint64_t)up.tv_sec * 1000 + (uint64_t)up.tv_nsec / 1000000);
    }
}

static void processors(struct fields *fields) {
    FILE *in = fopen("/proc/stat", "re");
    unsigned long long user;
    unsigned long long nice;
    unsigned long long system;
    if (in != NULL && fscanf(in, "cpu %llu %llu %llu", &user, &nice, &system) == 3) {
        metric(fields, "cpu_busy_ms", (user + nice + system) * 1000 / (unsigned long long)sysconf(_SC_CLK_TCK));
    }
    if (in != NULL) {
        fclose(in);
    }
    metric(fields, "cpus", (uint64_t)sysconf(_SC_NPROCESSORS_ONLN));
}

static void root(struct fields *fields) {
    struct statvfs fs;
    if (statvfs("/", &fs) == 0) {
        metric(fields, "disk_total_bytes", (uint64_t)fs.f_blocks * fs.f_frsize);
        metric(fields, "disk_free_bytes", (uint64_t)fs.f_bavail * fs.f_frsize);
    }
}

static void network(struct fields *fields) {
    FILE *in = fopen("/proc/net/dev", "re");
    char line[LINE_BYTES];
    unsigned long long received = 0;
    unsigned long long sent = 0;
    while (in != NULL && fgets(line, sizeof line, in) != NULL) {
        char name[32];
        unsigned long long in_bytes;
        unsigned long long out_bytes;
        if (sscanf(line, " %31[^:]: %llu %*u %*u %*u %*u %*u %*u %*u %llu", name, &in_bytes, &out_bytes) == 3
            && strcmp(name, "lo") != 0) {
            received += in_bytes;
            sent += out_bytes;
        }
    }
    if (in != NULL) {
        fclose(in);
    }
    metric(fields, "network_received_bytes", received);
    metric(fields, "network_sent_bytes", sent);
}

/* Reads CurrEstab, the ninth number on the second "Tcp:" line. */
static void connections(struct fields *fields) {
    FILE *in = fopen("/proc/net/snmp", "re");
    char line[LINE_BYTES];
    while (in != NULL && fgets(line, sizeof line, in) != NULL) {
        unsigned long long open;
        if (sscanf(line, "Tcp: %*d %*d %*d %*d %*u %*u %*u %*u %llu", &open) == 1) {
            metric(fields, "tcp_connections", open);
        }
    }
    if (in != NULL) {
        fclose(in);
    }
}

/* The numbers of TCP connections with other machines. */
struct connection_counts {
    uint64_t external; /* being accepted, established, or with data still to send */
    uint64_t accepted; /* to a listening port */
    uint64_t outgoing; /* opened by the guest, to the outside of the cluster network */
};

/* The kernel prints an address as 32-bit words in memory order. An IPv6 socket can have an IPv4 peer. */
static bool is_cluster_peer(const char *remote) {
    static const char mapped[] = "0000000000000000FFFF0000";
    const char *ipv4 = strncmp(remote, mapped, strlen(mapped)) == 0 ? remote + strlen(mapped) : remote;
    return strlen(ipv4) == 8 && network_is_cluster_peer(ntohl((uint32_t)strtoul(ipv4, NULL, 16)));
}

/* Adds the connections of one table. The kernel lists the listening sockets first. */
static void count_connections(const char *table, struct connection_counts *counts) {
    enum { ESTABLISHED = 1, SYN_RECEIVED = 3, FIN_WAIT_1 = 4, CLOSE_WAIT = 8, LISTEN = 10 };
    uint8_t listens[(UINT16_MAX + 1) / 8] = {0};
    FILE *in = fopen(table, "re");
    char line[LINE_BYTES];
    while (in != NULL && fgets(line, sizeof line, in) != NULL) {
        char local[33];
        char remote[33];
        unsigned short port;
        unsigned int state;
        if (sscanf(line, " %*u: %32[0-9A-F]:%hx %32[0-9A-F]:%*x %x", local, &port, remote, &state) == 4) {
            bool loopback = strcmp(local, remote) == 0 || (strlen(remote) == 8 && strcmp(remote + 6, "7F") == 0);
            bool open = state == ESTABLISHED || state == SYN_RECEIVED || state == FIN_WAIT_1;
            listens[port / 8] |= (uint8_t)((state == LISTEN) << port % 8);
            bool accepted = listens[port / 8] >> port % 8 & 1;
            counts->external += !loopback && open;
            /* A client that has closed its half may still wait for the response. */
            counts->accepted += !loopback && accepted && (open || state == CLOSE_WAIT);
            counts->outgoing += !loopback && !accepted && open && !is_cluster_peer(remote);
        }
    }
    if (in != NULL) {
        fclose(in);
    }
}

static void metrics(uint32_t stream) {
    struct fields fields;
    fields_begin(&fields);
    if (!in_container()) {
        memory(&fields);
        load(&fields);
        processors(&fields);
    }
    root(&fields);
    network(&fields);
    connections(&fields);
    struct connection_counts counts = {0};
    count_connections("/proc/net/tcp", &counts);
    count_connections("/proc/net/tcp6", &counts);
    metric(&fields, "tcp_external_connections", counts.external);
    metric(&fields, "tcp_accepted_connections", counts.accepted);
    metric(&fields, "tcp_outgoing_connections", counts.outgoing);
    send_fields(F_DONE, stream, &fields);
}

/* --- clock --- */

static void set_time(const struct frame *frame) {
    struct timespec now = {
        .tv_sec = (time_t)number_field(frame, T_SECONDS, 0),
        .tv_nsec = (long)number_field(frame, T_NANOSECONDS, 0),
    };
    if (clock_settime(CLOCK_REALTIME, &now) < 0) {
        fail(frame->stream, errno, "cannot set the clock");
    } else {
        done(frame->stream);
    }
}

static void shut_down(const struct frame *frame) {
    bool again = number_field(frame, T_CODE, 0) != 0;
    uint64_t seconds = number_field(frame, T_SECONDS, POWER_GRACE_MS / 1000);
    power_patience(seconds < MAX_PATIENCE_S ? (int64_t)seconds : MAX_PATIENCE_S, (uint32_t)number_field(frame, T_SIGNAL, SIGTERM));
    done(frame->stream);
    connection_write();
    power_off(again);
}

static void mount_persistent(uint32_t stream) {
    const char *wrong = persistent_begin(getpid() == 1);
    if (wrong != NULL) {
        fail(stream, 0, "%s", wrong);
    } else {
        done(stream);
    }
}

void call(const struct frame *frame) {
    uint64_t operation = number_field(frame, T_OPERATION, 0);
    if (in_container() && (operation == OP_SET_TIME || operation == OP_FREEZE || operation == OP_THAW)) {
        done(frame->stream); /* The clock is the host's, and the host freezes the file systems for every snapshot. */
        return;
    }
    switch (operation) {
    case OP_METRICS:
        metrics(frame->stream);
        break;
    case OP_SHUT_DOWN:
        shut_down(frame);
        break;
    case OP_SET_TIME:
        set_time(frame);
        hold_release(); /* Every host sets the time last after a resume. */
        break;
    case OP_HOLD:
        if (hold_begin()) {
            done(frame->stream);
        } else {
            fail(frame->stream, errno, "cannot suspend the guest's processes");
        }
        break;
    case OP_RELEASE:
        hold_release();
        done(frame->stream);
        break;
    case OP_FREEZE: {
        uint64_t limit_s = number_field(frame, T_SECONDS, FREEZE_LIMIT_S);
        const char *what = filesystems_freeze(limit_s < FREEZE_LIMIT_S ? (unsigned int)limit_s : FREEZE_LIMIT_S);
        if (what != NULL) {
            fail(frame->stream, errno, "cannot freeze %s", what);
        } else {
            done(frame->stream);
        }
        break;
    }
    case OP_THAW:
        if (filesystems_thaw()) {
            done(frame->stream);
        } else {
            fail(frame->stream, ETIMEDOUT, "the file systems had already thawed, because the freeze timed out");
        }
        break;
    case OP_NEW_IDENTITY:
        identity_renew(frame);
        break;
    case OP_LIST_PARKED:
        parking_list(frame->stream);
        break;
    case OP_START_WORKLOAD:
        workload_start(frame);
        deferred_start();
        break;
    case OP_PREPARE_WORKLOAD:
        workload_prepare(frame);
        break;
    case OP_WORKLOAD_STATUS:
        workload_status(frame);
        break;
    case OP_MOUNT_VOLUME:
        volume_mount(frame);
        break;
    case OP_MOUNT_SHARED:
        nfs_mount(frame);
        break;
    case OP_WAL_REFUSAL:
        wal_refusals_call(frame);
        break;
    case OP_PUT_FILE:
        files_put(frame);
        break;
    case OP_MOUNT_FILE:
        files_mount(frame);
        break;
    case OP_MOUNT_PERSISTENT:
        mount_persistent(frame->stream);
        break;
    case OP_DISK_REQUEST:
        sharing_call(frame);
        break;
    case OP_SET_UP:
        set_up(frame);
        break;
    case OP_LIMIT_MEMORY:
        sandbox_limit_memory(number_field(frame, T_SIZE, 0));
        done(frame->stream);
        break;
    case OP_NEW_NETWORK:
        network_renew(frame);
        break;
    case OP_SET_MACS:
        network_set_macs(frame);
        break;
    case OP_BOOT:
        early_continue(frame);
        break;
    case OP_PING:
        workload_report_kills(); /* The host pings every few seconds, so this needs no timer. */
        done(frame->stream);
        break;
    default:
        if (!hotplug_call(frame)) {
            fail(frame->stream, ENOSYS, "this guest agent does not support that operation");
        }
    }
}
