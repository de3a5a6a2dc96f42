package dev.stardust.vm.machine;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Finds the reason for a Linux kernel panic in a VM's serial log. */
final class KernelPanic {
    /** Enough for the panic message and the stack trace after it. */
    private static final int LAST_BYTES = 8 << 10;

    private static final Pattern PANIC = Pattern.compile("Kernel panic - not syncing: ([\\x20-\\x7e]{1,200})");
    private static final String MEMORY = "System is deadlocked on memory";

    private KernelPanic() {}

    /**
     * Returns the last panic message near the end of the log, if any.
     *
     * @param begin the length of the log when this boot started
     */
    static Optional<String> find(Path log, long begin) throws IOException {
        if (!Files.exists(log)) {
            return Optional.empty();
        }
        try (RandomAccessFile file = new RandomAccessFile(log.toFile(), "r")) {
            // A log that has become shorter was rotated.
            long own = file.length() < begin ? file.length() : file.length() - begin;
            byte[] end = new byte[(int) Math.min(own, LAST_BYTES)];
            file.seek(file.length() - end.length);
            file.readFully(end);
            Matcher panic = PANIC.matcher(new String(end, StandardCharsets.ISO_8859_1));
            String last = null;
            while (panic.find()) {
                last = panic.group(1).strip();
            }
            return Optional.ofNullable(MEMORY.equals(last) ? last + "; give the VM more memory" : last);
        }
    }
}
