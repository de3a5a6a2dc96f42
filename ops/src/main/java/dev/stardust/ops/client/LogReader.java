package dev.stardust.ops.client;

import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.util.Optional;
import java.util.regex.Pattern;

/** Reads a VM's log from its start. The node limits the size of a log. */
final class LogReader {
    private final NodeApi api;
    private final String vmPath;
    private final Deadline deadline;

    /** Bytes, because a response can end within a character. */
    private final ByteArrayOutputStream unread = new ByteArrayOutputStream();

    private long offset;

    record Part(byte[] data, long next, boolean more) {}

    LogReader(NodeApi api, String vmPath, Deadline deadline) {
        this.api = api;
        this.vmPath = vmPath;
        this.deadline = deadline;
    }

    String all() {
        fetch();
        return unread.toString(StandardCharsets.UTF_8);
    }

    String awaitLine(Pattern wanted) {
        while (true) {
            // The state comes first, so that the last output of a VM that has stopped is still searched.
            Vm vm = NodeApi.read(api.send("GET", vmPath, null, deadline), Vm.class);
            fetch();
            Optional<String> line = takeLines(vm.state().isStopped())
                    .lines()
                    .filter(wanted.asPredicate())
                    .findFirst();
            if (line.isPresent()) {
                return line.get();
            }
            vm.requireNotStopped();
            deadline.pause();
        }
    }

    /** Returns the complete lines, and with {@code isFinal} also the rest. */
    private String takeLines(boolean isFinal) {
        byte[] bytes = unread.toByteArray();
        int end = bytes.length;
        while (!isFinal && end > 0 && bytes[end - 1] != '\n') {
            end--;
        }
        unread.reset();
        unread.write(bytes, end, bytes.length - end);
        return new String(bytes, 0, end, StandardCharsets.UTF_8);
    }

    private void fetch() {
        Part part;
        do {
            part = NodeApi.read(api.send("GET", vmPath + "/logs?offset=" + offset, null, deadline), Part.class);
            unread.writeBytes(part.data());
            offset = part.next();
        } while (part.more());
    }
}
