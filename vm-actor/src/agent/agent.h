/*
 * The Stardust guest agent: it runs commands, copies files and reports guest metrics. It is one process with one thread and one
 * connection to the host at a time. docs/internals/formats-agent.md describes the protocol.
 *
 * The host has full control over this guest, but every length that it sends is still validated.
 */
#ifndef STARDUST_AGENT_H
#define STARDUST_AGENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

enum {
    PROTOCOL_VERSION = 1,
    HEADER_BYTES = 12,
    MAX_PAYLOAD = 64 << 10,
    /* Flow control: the unacknowledged bytes allowed per stream and direction. Both sides can agree on more for a command. */
    WINDOW_BYTES = 256 << 10,
    MAX_WINDOW_BYTES = 1 << 20,
    MAX_STREAMS = 256,
};

/* Frame types. */
enum {
    F_HELLO = 1,
    F_EXEC,
    F_READ_FILE,
    F_WRITE_FILE,
    F_CALL,
    F_DATA,
    F_END,
    F_CREDIT,
    F_SIGNAL,
    F_RESIZE,
    F_CLOSE,
    F_HOLE,
    F_ATTACH,
    F_SUSPEND,
    F_PARK,
    F_RESUME,

    F_HELLO_REPLY = 65,
    F_OPENED,
    F_OUTPUT,
    F_ERRORS,
    F_EXIT,
    F_DONE,
    F_FAILED,
    F_SUSPENDED,
};

/* Field tags. */
enum {
    T_VERSION = 1,
    T_NONCE,
    T_TEXT,
    T_ARGUMENT,
    T_VARIABLE,
    T_FOLDER,
    T_USER,
    T_TERMINAL,
    T_STDIN,
    T_PATH,
    T_MODE,
    T_OFFSET,
    T_SIZE,
    T_MODIFIED,
    T_PID,
    T_CODE,
    T_SIGNAL,
    T_ERRNO,
    T_OPERATION,
    T_SECONDS,
    T_NANOSECONDS,
    T_BYTES,
    T_NAME,
    T_VALUE,
    T_PARTIAL,
    T_SERVER = 30,
    T_LIMIT,
    T_SYSCTL,
    T_ADDED = 60,
    T_DROPPED,
    T_NO_NEW_PRIVILEGES,
    T_INIT,
    T_WINDOW = 64,
    T_OWNER,
    T_GROUP,
    T_LINK,
    T_SAME,
    T_PARKS,
    T_WAITS,
};

/* Operations of F_CALL. */
enum {
    OP_METRICS = 1,
    OP_SHUT_DOWN,
    OP_SET_TIME,
    OP_FREEZE,
    OP_THAW,
    OP_NEW_IDENTITY,
    OP_PING,
    OP_START_WORKLOAD,
    OP_WORKLOAD_STATUS,
    OP_MOUNT_VOLUME,
    OP_SET_UP,
    OP_NEW_NETWORK,
    OP_HOLD,
    OP_RELEASE,
    OP_SET_MACS,
    OP_MOUNT_PERSISTENT,
    OP_LIST_PARKED,
    OP_DISK_REQUEST = 19,
    OP_PUT_FILE = 30,
    OP_MOUNT_FILE,
    OP_MOUNT_SHARED,
    OP_BOOT,
    OP_WAL_REFUSAL,
    OP_LIMIT_MEMORY = 40,
    OP_PREPARE_WORKLOAD,
};

/* A stream that the host has opened. Its number is unrelated to its index in the table. */
struct stream {
    uint32_t number;
    enum { S_FREE, S_EXEC, S_READ, S_WRITE, S_ATTACH, S_EXITED } kind;
    uint32_t may_send; /* bytes that the agent may still send */
    uint32_t may_take; /* bytes the host may still send */
    uint32_t window;   /* upper limit of may_send */
    uint32_t owed;     /* consumed bytes that have not been acknowledged yet */
    void *state;
    struct parking *parking; /* set while the stream is suspended or parked, and sends no frames; see parking.h */
    bool parked;             /* the stream belongs to no connection, and its number is meaningless */
};

/* --- frame.c: frames on the connection --- */

/* A received frame. */
struct frame {
    uint8_t type;
    uint32_t stream;
    const uint8_t *payload;
    uint32_t length;
};

void connection_begin(int fd);
/* Reads available data and dispatches complete frames. Returns false if the connection is closed or broken. */
bool connection_read(void (*handle)(const struct frame *));
/* Whether the host has disconnected and all of its data has been read. */
bool connection_is_read_out(void);
/* Writes queued output. Returns false if the connection is closed. */
bool connection_write(void);
bool connection_has_output(void);
/* Whether the output queue is so long that only small responses should be added. */
bool connection_is_full(void);
void send_frame(uint8_t type, uint32_t stream, const void *payload, size_t length);
/* Returns a buffer for a payload of up to `length` bytes, which frame_put() sends. It is valid until the next call into frame.c. */
uint8_t *frame_room(size_t length);
void frame_put(uint8_t type, uint32_t stream, size_t length);
/* Writes a frame header to `at`. */
void frame_header(uint8_t at[HEADER_BYTES], uint8_t type, uint32_t stream, size_t length);

/* --- fields.c: frame payloads --- */

struct fields {
    uint8_t bytes[MAX_PAYLOAD];
    size_t length;
};

struct field {
    uint16_t tag;
    const uint8_t *bytes;
    uint32_t length;
};

/* Reads the field at *at and advances *at. Returns 1, or 0 at the end, or -1 if the payload is malformed. */
int next_field(const struct frame *frame, size_t *at, struct field *field);
/* Finds the field with that tag. Returns false if it is missing or the payload is malformed. */
bool find_field(const struct frame *frame, uint16_t tag, struct field *field);
/* Returns a field as an unsigned little-endian number of up to 8 bytes, or `otherwise` if there is no such number. */
uint64_t number_field(const struct frame *frame, uint16_t tag, uint64_t otherwise);
/* Returns a field as a string that the caller must free, or NULL if it is missing or contains a NUL. */
char *text_field(const struct frame *frame, uint16_t tag);
char *text_of(const struct field *field);
void fields_begin(struct fields *fields);
void add_bytes(struct fields *fields, uint16_t tag, const void *bytes, size_t length);
void add_number(struct fields *fields, uint16_t tag, uint64_t number);
void add_text(struct fields *fields, uint16_t tag, const char *text);
void send_fields(uint8_t type, uint32_t stream, const struct fields *fields);

/* --- stream.c: streams --- */

struct stream *stream_open(uint32_t number);
struct stream *stream_find(uint32_t number);
void stream_free(struct stream *stream);
struct stream *stream_at(size_t index);
/* Closes a stream, which kills its command, stops its copy or detaches its client. */
void stream_close(struct stream *stream);
/* Closes all streams that are not parked, killing their processes and closing their files. */
void streams_close(void);
/* Whether more output may be sent on the stream now. */
bool stream_may_send(const struct stream *stream);
/* Reports to the host that the request on this stream failed. */
void fail(uint32_t stream, int error, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Acknowledges consumed bytes. The acknowledgement is batched while the host has enough credit left. */
void give_credit(struct stream *stream, uint32_t bytes);

/* --- exec.c: commands --- */

void exec_open(const struct frame *frame);
/* Sends more of the command's output, as far as flow control allows. */
void exec_go_on(struct stream *stream);
void exec_input(struct stream *stream, const uint8_t *bytes, size_t length);
void exec_end_input(struct stream *stream);
void exec_signal(struct stream *stream, uint32_t signal);
void exec_resize(struct stream *stream, uint16_t columns, uint16_t rows);
void exec_close(struct stream *stream);
/* Handles a process exit. Returns whether the process was one of these commands. */
bool exec_ended(pid_t pid, int status);

/* --- copy.c: files --- */

void read_open(const struct frame *frame);
void write_open(const struct frame *frame);
/* Sends more of the file, as far as flow control allows. */
void read_go_on(struct stream *stream);
void write_data(struct stream *stream, const uint8_t *bytes, size_t length);
void write_hole(struct stream *stream, uint64_t length);
void write_end(struct stream *stream);
void copy_close(struct stream *stream);

/* --- system.c: guest-wide operations --- */

void call(const struct frame *frame);

#endif
