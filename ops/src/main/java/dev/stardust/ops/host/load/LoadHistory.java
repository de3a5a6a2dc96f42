package dev.stardust.ops.host.load;

import com.fasterxml.jackson.annotation.JsonFormat;
import com.fasterxml.jackson.annotation.JsonPropertyOrder;
import dev.stardust.chunk.store.file.SealedJson;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.ToIntFunction;
import java.util.stream.Stream;

/**
 * The load of a host and its VMs: every sample of the last hour, and five-minute means of the last day. Thread-safe.
 */
public final class LoadHistory {
    public static final int STEP_S = 10;
    public static final int MEAN_STEP_S = 300;
    public static final int HOUR_S = 3_600;
    public static final int DAY_S = 86_400;

    /** The name of the host's own series. */
    public static final String HOST = "";

    /** A full series takes about 25 KiB of heap. */
    static final int MAX_SERIES = 1_000;

    private static final String KIND = "load-history";
    private static final int VERSION = 1;

    /** One sample or mean. CPU figures are in millicores, and memory is in MiB. */
    @JsonFormat(shape = JsonFormat.Shape.ARRAY)
    @JsonPropertyOrder({"timeS", "cpu", "waiting", "memory", "shared"})
    public record Point(long timeS, int cpu, int waiting, int memory, int shared) {}

    private record Series(ArrayDeque<Point> samples, ArrayDeque<Point> means) {
        long lastS() {
            return means.getLast().timeS();
        }
    }

    private record Stored(Map<String, Series> series) {}

    /** The series that was extended longest ago comes first. */
    private final Map<String, Series> series = new LinkedHashMap<>();

    /** Returns the name of a VM's series, which differs from that of an earlier VM of its name. */
    public static String nameOf(String vm, String id) {
        return id == null ? vm : vm + "/" + id;
    }

    /** Returns the time between the points of a request for that many seconds. */
    public static int stepS(long seconds) {
        return seconds > HOUR_S ? MEAN_STEP_S : STEP_S;
    }

    /** A full history replaces only the series of VMs that no longer run. */
    synchronized void add(String name, Point point) {
        Series own = series.remove(name);
        if (own == null && series.size() >= MAX_SERIES) {
            Map.Entry<String, Series> oldest = series.entrySet().iterator().next();
            if (Math.abs(point.timeS() - oldest.getValue().lastS()) < 3 * STEP_S) {
                return;
            }
            series.remove(oldest.getKey());
        }
        own = own == null ? new Series(new ArrayDeque<>(), new ArrayDeque<>()) : own;
        series.put(name, own);
        long stepStartS = point.timeS() - point.timeS() % MEAN_STEP_S;
        append(own.samples(), point, point.timeS());
        List<Point> step = own.samples().stream()
                .filter(sample -> sample.timeS() >= stepStartS)
                .toList();
        Point mean = new Point(
                point.timeS(),
                mean(step, Point::cpu),
                mean(step, Point::waiting),
                mean(step, Point::memory),
                mean(step, Point::shared));
        append(own.means(), mean, stepStartS);
    }

    /** Replaces the points since {@code fromS}. There are later ones if the clock was set back. */
    private static void append(Deque<Point> points, Point point, long fromS) {
        while (!points.isEmpty() && points.getLast().timeS() >= fromS) {
            points.removeLast();
        }
        points.add(point);
    }

    private static int mean(List<Point> points, ToIntFunction<Point> value) {
        return (int) Math.round(points.stream().mapToInt(value).average().orElseThrow());
    }

    synchronized void expire(long nowS) {
        for (Series each : series.values()) {
            dropBefore(each.samples(), nowS - HOUR_S);
            dropBefore(each.means(), nowS - DAY_S);
        }
        series.values().removeIf(each -> each.means().isEmpty());
    }

    private static void dropBefore(Deque<Point> points, long timeS) {
        while (!points.isEmpty() && points.getFirst().timeS() < timeS) {
            points.removeFirst();
        }
    }

    /** Returns the points of the last seconds, oldest first. */
    synchronized List<Point> read(String name, long seconds, long nowS) {
        return Stream.ofNullable(series.get(name))
                .flatMap(own -> (stepS(seconds) == STEP_S ? own.samples() : own.means()).stream())
                .filter(point -> point.timeS() >= nowS - seconds)
                .toList();
    }

    synchronized void load(Path file) throws IOException {
        if (Files.exists(file)) {
            series.putAll(SealedJson.read(file, KIND, VERSION, Stored.class).series());
        }
    }

    void save(Path file) throws IOException {
        Map<String, Series> copy = new LinkedHashMap<>();
        synchronized (this) {
            series.forEach((name, own) ->
                    copy.put(name, new Series(own.samples().clone(), own.means().clone())));
        }
        SealedJson.write(file, KIND, VERSION, new Stored(copy));
    }
}
