package dev.stardust.vm.worker.qemu;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;

/**
 * Keeps a guest out of its virtio-mem region until its memory first grows. QEMU 7.2 lets a guest use a device's whole
 * region, so the preloaded library makes the region inaccessible. An access then ends QEMU. Dirty page tracking skips a
 * closed region. Thread-safe.
 */
final class RegionAccess {
    private static final long COMMAND_MS = 30_000;

    /** The member of the {@link StateDescription} of a guest that has never had access. */
    private static final String CLOSED = "stardust_regions_closed";

    private final Monitor monitor;
    private volatile boolean closed;

    RegionAccess(Monitor monitor) {
        this.monitor = monitor;
    }

    boolean isClosed() {
        return closed;
    }

    /** Call it at most once, before the guest runs. */
    void close() {
        request("close");
        closed = true;
    }

    void open() {
        if (closed) {
            request("open");
            closed = false;
        }
    }

    /** Returns a saved state with a record of whether the regions are closed. */
    byte[] recordIn(byte[] stream) {
        return closed ? StateDescription.add(stream, CLOSED, "1") : stream;
    }

    /** Closes the regions if they were closed for the saved guest. Any other guest may have memory in them. */
    void restoreFrom(byte[] stream) {
        if (!StateDescription.get(stream, CLOSED).isEmpty()) {
            close();
        }
    }

    /** The library acts when QEMU opens a special path. Loading a secret opens a file, and does not affect the machine. */
    private void request(String action) {
        var unused = monitor.execute(
                "object-add",
                JsonNodeFactory.instance
                        .objectNode()
                        .put("qom-type", "secret")
                        .put("id", action + "-regions")
                        .put("file", "/proc/self/stardust-" + action + "-regions"),
                COMMAND_MS);
    }
}
