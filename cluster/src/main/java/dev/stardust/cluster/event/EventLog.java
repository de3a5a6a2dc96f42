package dev.stardust.cluster.event;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.cluster.json.JsonMappers;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A host's most recent events, kept in memory and written asynchronously to a JSON Lines file. Thread-safe. */
public final class EventLog implements AutoCloseable {
    /** The number of events that are kept. */
    public static final int KEPT = 5_000;

    private static final Logger LOG = LoggerFactory.getLogger(EventLog.class);
    private static final int LONGEST_TEXT = 400;
    private static final int LONGEST_NAME = 100;
    private static final long CLOSE_MS = 10_000;

    private final Path file;
    private final LongSupplier clockMs;
    private final Deque<ClusterEvent> kept = new ArrayDeque<>();
    private final Lane writer = Background.shared().lane("events");

    /**
     * Used only by the writer. The initial value forces a rewrite of an existing file, whose last line may be
     * incomplete.
     */
    private int lines = 2 * KEPT;

    private long written;

    private CompletableFuture<Void> next = new CompletableFuture<>();

    /** Loads the events in {@code file} and appends to it. Unreadable lines are skipped. */
    public EventLog(Path file, LongSupplier clockMs) throws IOException {
        this.file = file;
        this.clockMs = clockMs;
        if (Files.exists(file)) {
            new String(Files.readAllBytes(file), StandardCharsets.UTF_8).lines().forEach(this::load);
        }
    }

    private EventLog() {
        file = null;
        clockMs = System::currentTimeMillis;
        writer.shutdown();
    }

    /** Creates a log without a file. */
    public static EventLog inMemory() {
        return new EventLog();
    }

    private void load(String line) {
        try {
            ClusterEvent event = JsonMappers.LENIENT.readValue(line, ClusterEvent.class);
            if (event != null && event.name() != null && event.number() > last()) {
                keep(event);
            }
        } catch (IOException e) {
            LOG.info("skipped an unreadable line of {}", file);
        }
    }

    /** Records an event that no user request caused. */
    public void add(String kind, String name, String text) {
        add(kind, name, text, "");
    }

    /** Records an event of a VM; {@code vmId} is null if the VM has no id. */
    public void addForVm(String vm, String vmId, String text) {
        add("vm", vm, text, "", vmId);
    }

    /** Records an event that {@code by} caused. */
    public void add(String kind, String name, String text, String by) {
        add(kind, name, text, by, null);
    }

    /** Records an event that {@code by} caused, about the VM with {@code vmId} unless that is null. */
    public void add(String kind, String name, String text, String by, String vmId) {
        append(kind, name, text, by, vmId, null);
    }

    /** Records an API request. A VM may have no id yet. */
    public void addRequest(String name, String text, String by, String vmId, boolean aboutVm) {
        append("request", name, text, by, vmId, aboutVm);
    }

    private synchronized void append(String kind, String name, String text, String by, String vmId, Boolean aboutVm) {
        ClusterEvent event = new ClusterEvent(
                last() + 1,
                clockMs.getAsLong(),
                kind,
                cut(name, LONGEST_NAME),
                cut(inOneLine(text), LONGEST_TEXT),
                cut(by, LONGEST_NAME),
                vmId,
                aboutVm);
        keep(event);
        writer.offer(() -> write(event));
        CompletableFuture<Void> awaited = next;
        next = new CompletableFuture<>();
        awaited.complete(null);
    }

    private static String inOneLine(String text) {
        return text.lines()
                .map(String::strip)
                .filter(line -> !line.isEmpty())
                .collect(Collectors.joining("; "))
                .replace(":; ", ": ");
    }

    private static String cut(String text, int longest) {
        return (text.length() > longest ? text.substring(0, longest) + "..." : text).replaceAll("\\p{Cntrl}", " ");
    }

    private void keep(ClusterEvent event) {
        kept.add(event);
        if (kept.size() > KEPT) {
            kept.remove();
        }
    }

    /** Returns the number of the newest event; 0 if there is none. */
    public synchronized long last() {
        return kept.isEmpty() ? 0 : kept.getLast().number();
    }

    /** Completes once the newest event is not the one of that number. Actions on the result must not block. */
    synchronized CompletableFuture<Void> changeFrom(long number) {
        return last() == number ? next : CompletableFuture.completedFuture(null);
    }

    /** Returns the events after that number, oldest first. */
    public synchronized List<ClusterEvent> after(long number) {
        return kept.stream().filter(event -> event.number() > number).toList();
    }

    private void write(ClusterEvent event) {
        try {
            if (lines >= 2 * KEPT) {
                List<ClusterEvent> all = after(0);
                StringBuilder text = new StringBuilder();
                for (ClusterEvent each : all) {
                    text.append(JsonMappers.LENIENT.writeValueAsString(each)).append('\n');
                }
                AtomicWrite.to(file).durable().write(text.toString());
                lines = all.size();
                written = all.get(all.size() - 1).number();
            } else if (event.number() > written) {
                Files.writeString(
                        file,
                        JsonMappers.LENIENT.writeValueAsString(event) + "\n",
                        StandardOpenOption.CREATE,
                        StandardOpenOption.APPEND);
                lines++;
            }
        } catch (IOException e) {
            lines = 2 * KEPT;
            LOG.debug("cannot write an event to the event log", e);
        }
    }

    @Override
    public void close() {
        writer.shutdownAndWait(CLOSE_MS);
    }
}
