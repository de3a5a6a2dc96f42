package dev.stardust.ops.api.access;

import com.fasterxml.jackson.core.JsonProcessingException;
import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Tokens.AuditRecord;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Clock;
import java.time.DateTimeException;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneOffset;
import java.time.temporal.ChronoUnit;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.function.IntSupplier;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A host's audit log: one file of JSON lines for each day in UTC. Methods block briefly. Thread-safe. */
public final class AuditLog {
    private static final Logger LOG = LoggerFactory.getLogger(AuditLog.class);
    private static final String SUFFIX = ".jsonl";

    /** A day's file takes no more refusals beyond this size, because anybody can cause them. */
    private static final long REFUSALS_UP_TO_BYTES = 64L << 20;

    private final Path directory;
    private final Clock clock;
    private final IntSupplier days;
    private LocalDate expiredOn;

    /** @param days the retention; 0 while it is unknown */
    public AuditLog(Path directory, Clock clock, IntSupplier days) {
        this.directory = directory;
        this.clock = clock;
        this.days = days;
    }

    Instant now() {
        return clock.instant().truncatedTo(ChronoUnit.MILLIS);
    }

    /** A failure is only logged, so that an administrator can still free a full disk. */
    synchronized void add(AuditRecord record) {
        LocalDate today = LocalDate.ofInstant(Instant.parse(record.time()), ZoneOffset.UTC);
        Path file = directory.resolve(today + SUFFIX);
        try {
            if (!today.equals(expiredOn)) {
                Files.createDirectories(directory, OwnerOnly.directory());
                expire(today);
            }
            if (!record.result().equals("refused") || file.toFile().length() < REFUSALS_UP_TO_BYTES) {
                // The first newline ends a line that a crash has cut off.
                Files.writeString(
                        file,
                        (endsWithNewline(file) ? "" : "\n") + Api.JSON.writeValueAsString(record) + "\n",
                        StandardOpenOption.CREATE,
                        StandardOpenOption.APPEND);
            }
        } catch (IOException e) {
            expiredOn = null;
            LOG.warn("cannot write to the audit log ({}): {}", e, record);
        }
    }

    private static boolean endsWithNewline(Path file) throws IOException {
        if (file.toFile().length() == 0) {
            return true;
        }
        try (RandomAccessFile in = new RandomAccessFile(file.toFile(), "r")) {
            in.seek(in.length() - 1);
            return in.read() == '\n';
        }
    }

    private void expire(LocalDate today) throws IOException {
        int keep = days.getAsInt();
        if (keep > 0) {
            for (LocalDate day : storedDays()) {
                if (day.isBefore(today.minusDays(keep))) {
                    Files.delete(directory.resolve(day + SUFFIX));
                }
            }
            expiredOn = today;
        }
    }

    /** Returns the days, latest first. */
    private List<LocalDate> storedDays() throws IOException {
        try (Stream<Path> files = Files.isDirectory(directory) ? Files.list(directory) : Stream.empty()) {
            return files.map(file -> file.getFileName().toString())
                    .filter(name -> name.matches("[0-9]{4}-[0-9]{2}-[0-9]{2}\\" + SUFFIX))
                    .map(name -> LocalDate.parse(name.replace(SUFFIX, "")))
                    .sorted(Comparator.reverseOrder())
                    .toList();
        }
    }

    /**
     * Returns the latest records of a period, oldest first.
     *
     * @param token null for the records of all tokens
     */
    public List<AuditRecord> read(Instant since, Instant until, String token, int limit) throws IOException {
        List<AuditRecord> found = new ArrayList<>();
        for (LocalDate day : storedDays()) {
            if (found.size() >= limit || day.isBefore(LocalDate.ofInstant(since, ZoneOffset.UTC))) {
                break;
            }
            Deque<AuditRecord> latest = new ArrayDeque<>();
            try (BufferedReader lines = new BufferedReader(new InputStreamReader(
                    Files.newInputStream(directory.resolve(day + SUFFIX)), StandardCharsets.UTF_8))) {
                for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                    parse(line, since, until)
                            .filter(record -> token == null || token.equals(record.token()))
                            .ifPresent(latest::add);
                    if (latest.size() > limit - found.size()) {
                        latest.remove();
                    }
                }
            }
            found.addAll(0, latest);
        }
        return found;
    }

    /** Returns empty for a record outside the period, and for a damaged line. */
    private static Optional<AuditRecord> parse(String line, Instant since, Instant until) {
        try {
            return Optional.ofNullable(Api.JSON.readValue(line, AuditRecord.class))
                    .filter(record -> {
                        Instant time = Instant.parse(String.valueOf(record.time()));
                        return !time.isBefore(since) && time.isBefore(until);
                    });
        } catch (JsonProcessingException | DateTimeException e) {
            return Optional.empty();
        }
    }
}
