package dev.stardust.chaos.bench.migrate;

import dev.stardust.chaos.bench.migrate.Move.Phase;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.report.Summary;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.ToDoubleFunction;

/** Collects the verified moves of the real guest, and formats them as tables. */
final class RealGuestResults {
    static final String STARDUST = "Stardust";

    private static final int MAX_EXTRA_PAUSE_MS = 30;

    private final Map<Row, Map<String, List<Move>>> moves = new EnumMap<>(Row.class);

    void add(Row row, String subject, Move move) {
        moves.computeIfAbsent(row, unused -> new LinkedHashMap<>())
                .computeIfAbsent(subject, unused -> new ArrayList<>())
                .add(move);
    }

    /** Returns the medians of each row and subject. */
    ReportTable figures() {
        ReportTable table = new ReportTable("", "verified moves", "total s", "wire MB", "pause ms", "CPU s");
        moves.forEach((row, subjects) -> subjects.forEach((subject, all) -> table.row(
                row.label + ": " + subject,
                Integer.toString(all.size()),
                format("%.1f", median(all, RealGuestResults::seconds)),
                format("%.1f", median(all, RealGuestResults::megabytes)),
                format("%.0f", median(all, Move::pauseMs)),
                format("%.1f", median(all, move -> move.cost().cpuMs() / 1e3)))));
        return table;
    }

    /** Compares each of Stardust's figures with the QEMU setting that is best at that figure. */
    ReportTable comparison() {
        ReportTable table = new ReportTable("", "Stardust", "QEMU's best", "setting", "result", "goal", "met");
        for (Row row : moves.keySet()) {
            compareRatio(table, row, "total s", RealGuestResults::seconds);
            if (row.comparesBytes) {
                compareRatio(table, row, "wire MB", RealGuestResults::megabytes);
            }
            pair(row, Move::pauseMs)
                    .ifPresent(pause -> pause.addTo(
                            table,
                            row.label + ": pause ms",
                            format("%+.0f", pause.stardust - pause.qemu),
                            "+" + MAX_EXTRA_PAUSE_MS,
                            pause.stardust - pause.qemu <= MAX_EXTRA_PAUSE_MS));
        }
        return table;
    }

    private void compareRatio(ReportTable table, Row row, String name, ToDoubleFunction<Move> figure) {
        pair(row, figure)
                .ifPresent(pair -> pair.addTo(
                        table,
                        row.label + ": " + name,
                        format("%.2f", pair.stardust / pair.qemu),
                        format("%.1f", row.maxRatio),
                        pair.stardust / pair.qemu <= row.maxRatio));
    }

    private record Pair(double stardust, double qemu, String setting) {
        void addTo(ReportTable table, String name, String result, String goal, boolean met) {
            table.row(name, format("%.1f", stardust), format("%.1f", qemu), setting, result, goal, met ? "yes" : "NO");
        }
    }

    private Optional<Pair> pair(Row row, ToDoubleFunction<Move> figure) {
        Map<String, List<Move>> subjects = moves.get(row);
        if (!subjects.containsKey(STARDUST)) {
            return Optional.empty();
        }
        double stardust = median(subjects.get(STARDUST), figure);
        return subjects.keySet().stream()
                .filter(subject -> !subject.equals(STARDUST))
                .map(subject -> new Pair(stardust, median(subjects.get(subject), figure), subject))
                .min(Comparator.comparingDouble(Pair::qemu));
    }

    /** Returns the phases of the move with the median duration, for each row and subject. */
    ReportTable profile() {
        ReportTable table = new ReportTable("", "phase", "ms", "payload MB");
        moves.forEach((row, subjects) -> subjects.forEach((subject, all) -> {
            Move typical = all.stream()
                    .sorted(Comparator.comparingDouble(RealGuestResults::seconds))
                    .toList()
                    .get(all.size() / 2);
            String name = row.label + ": " + subject;
            for (Phase phase : typical.phases()) {
                table.row(name, phase.name(), Long.toString(phase.ms()), format("%.1f", phase.bytes() / 1e6));
                name = "";
            }
        }));
        return table;
    }

    /** Returns the CPU time of each stage of a first move, and the cores that the stage would need on faster links. */
    Optional<ReportTable> stages() {
        ReportTable table =
                new ReportTable("", "stage", "CPU s", "s for each GB", "cores at 10 Gbit/s", "at 25 Gbit/s");
        List<Row> rows = moves.keySet().stream()
                .filter(row -> row.isFirst() && moves.get(row).containsKey(STARDUST))
                .toList();
        for (Row row : rows) {
            List<Move> all = moves.get(row).get(STARDUST);
            double gigabytes = median(all, move -> move.dataBytes() / 1e9);
            String name = row.label + format(": %.2f GB", gigabytes);
            for (StageMeter.Stage stage : StageMeter.Stage.values()) {
                double cpu = median(all, move -> move.stages().getOrDefault(stage, 0.0));
                double perGigabit = cpu / gigabytes / Byte.SIZE;
                table.row(
                        name,
                        stage.label,
                        format("%.1f", cpu),
                        format("%.2f", cpu / gigabytes),
                        format("%.1f", 10 * perGigabit),
                        format("%.1f", 25 * perGigabit));
                name = "";
            }
        }
        return rows.isEmpty() ? Optional.empty() : Optional.of(table);
    }

    private static double seconds(Move move) {
        return move.cost().ms() / 1e3;
    }

    private static double megabytes(Move move) {
        return move.cost().wireBytes() / 1e6;
    }

    private static double median(List<Move> all, ToDoubleFunction<Move> figure) {
        return Summary.of(all.stream().mapToDouble(figure).toArray()).median();
    }

    private static String format(String pattern, double value) {
        return String.format(Locale.ROOT, pattern, value);
    }
}
