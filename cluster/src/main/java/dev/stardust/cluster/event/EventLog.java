package dev.stardust.cluster.event;

import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.cluster.protocol.Daemons;
import dev.stardust.cluster.registry.DurableFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The latest events of a host, in memory and as lines of JSON in a file. Nobody waits for that file. For any thread. */
public final class EventLog implements AutoCloseable {
    /** So many are kept. */
    public static final int KEPT = 5_000;

    private static final Logger LOG = LoggerFactory.getLogger(EventLog.class);
    private static final ObjectMapper JSON =
            new ObjectMapper().disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES);
    private static final int LONGEST_TEXT = 400;
    private static final int LONGEST_NAME = 100;
    private static final long CLOSE_S = 10;

    private final Path file;
    private final LongSupplier clockMs;
    private final Deque<Happening> kept = new ArrayDeque<>();
    private final ExecutorService writer = Daemons.one("events");

    /** Of the writer alone. A file that was found is written anew first: its last line may be torn. */
    private int lines = 2 * KEPT;

    private long written;

    /** Goes on with those in that file; lines that cannot be read are passed over. */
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

    /** One without a file. */
    public static EventLog inMemory() {
        return new EventLog();
    }

    private void load(String line) {
        try {
            Happening event = JSON.readValue(line, Happening.class);
            if (event != null && event.name() != null && event.number() > last()) {
                keep(event);
            }
        } catch (IOException e) {
            LOG.info("a line of {} is no event", file);
        }
    }

    /** Notes what nobody asked for. */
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
    public synchronized void add(String kind, String name, String text, String by, String vmId) {
        Happening event = new Happening(
                last() + 1,
                clockMs.getAsLong(),
                kind,
                cut(name, LONGEST_NAME),
                cut(text, LONGEST_TEXT),
                cut(by, LONGEST_NAME),
                vmId);
        keep(event);
        if (!writer.isShutdown()) {
            writer.execute(() -> write(event));
        }
    }

    private static String cut(String text, int longest) {
        return (text.length() > longest ? text.substring(0, longest) + "..." : text).replaceAll("\\p{Cntrl}", " ");
    }

    private void keep(Happening event) {
        kept.add(event);
        if (kept.size() > KEPT) {
            kept.remove();
        }
    }

    /** The number of the newest; 0 if there is none. */
    public synchronized long last() {
        return kept.isEmpty() ? 0 : kept.getLast().number();
    }

    /** Those after that number, the oldest first. */
    public synchronized List<Happening> after(long number) {
        return kept.stream().filter(event -> event.number() > number).toList();
    }

    private void write(Happening event) {
        try {
            if (lines >= 2 * KEPT) {
                List<Happening> all = after(0);
                StringBuilder text = new StringBuilder();
                for (Happening each : all) {
                    text.append(JSON.writeValueAsString(each)).append('\n');
                }
                DurableFiles.replace(file, text.toString().getBytes(StandardCharsets.UTF_8));
                lines = all.size();
                written = all.get(all.size() - 1).number();
            } else if (event.number() > written) {
                Files.writeString(
                        file,
                        JSON.writeValueAsString(event) + "\n",
                        StandardOpenOption.CREATE,
                        StandardOpenOption.APPEND);
                lines++;
            }
        } catch (IOException e) {
            lines = 2 * KEPT;
            LOG.debug("an event is not written down", e);
        }
    }

    @Override
    public void close() {
        synchronized (this) {
            writer.shutdown();
        }
        try {
            writer.awaitTermination(CLOSE_S, TimeUnit.SECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
