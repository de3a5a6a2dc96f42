package dev.stardust.chaos;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.math.BigDecimal;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Checks that the results table of the performance page agrees with itself, with the README and with its plot. */
class PerformanceTableTest {
    private static final Path ROOT = Cli.home();
    private static final String PAGE = "docs/internals/performance.md";
    private static final String HEADER = "| method | measurement | guest | TLS | Stardust | peer | ratio |";

    /** A number and its unit, with an optional peer's name before it and an optional remark after it. */
    private static final Pattern FIGURE = Pattern.compile("(?:.*: )?([\\d,]+(?:\\.\\d+)?) ?([A-Za-z/]*)(?: \\(.*\\))?");

    /** A rounded figure, which stands for any value from {@code min} to {@code max}. */
    private record Figure(double min, double max, String unit) {
        static Figure parse(String cell) {
            Matcher figure = FIGURE.matcher(cell.replace("**", ""));
            assertTrue(figure.matches(), "not a figure: '" + cell + "'");
            BigDecimal value = new BigDecimal(figure.group(1).replace(",", ""));
            double rounding = value.ulp().doubleValue() / 2;
            return new Figure(value.doubleValue() - rounding, value.doubleValue() + rounding, figure.group(2));
        }
    }

    private record Row(String measurement, String stardust, String peer, String ratio) {
        static Row parse(String line) {
            String[] cells = line.split(" *\\| *", -1);
            assertEquals(9, cells.length, "expected seven cells: " + line);
            return new Row(cells[2], cells[5], cells[6], cells[7]);
        }
    }

    @Test
    void readmeRowsEqualThoseOfThePerformancePage() throws IOException {
        List<String> results = table(PAGE);
        assertEquals(
                List.of(),
                table("README.md").stream()
                        .filter(row -> !results.contains(row.replace("](" + PAGE + "#", "](#")))
                        .toList(),
                "these rows of the README are not in " + PAGE);
    }

    @Test
    void ratiosAgreeWithTheirFigures() throws IOException {
        for (Row row : comparisons()) {
            Figure stardust = Figure.parse(row.stardust());
            Figure peer = Figure.parse(row.peer());
            Figure ratio = Figure.parse(row.ratio());
            assertEquals(stardust.unit(), peer.unit(), "the units differ: " + row);
            // A benchmark computes its ratio before it rounds the figures.
            assertTrue(
                    ratio.max() >= stardust.min() / peer.max() && ratio.min() <= stardust.max() / peer.min(),
                    "the ratio is not Stardust's figure divided by the peer's: " + row);
        }
    }

    @Test
    void onlyFiguresBehindTheirPeerAreBold() throws IOException {
        for (Row row : comparisons()) {
            double ratio = Double.parseDouble(row.ratio());
            boolean isRate = Figure.parse(row.stardust()).unit().endsWith("/s");
            assertEquals(isRate ? ratio < 1 : ratio > 1, row.stardust().startsWith("**"), "bold: " + row);
        }
    }

    @Test
    void committedPlotIsWhatTheScriptDraws(@TempDir Path directory) throws IOException, InterruptedException {
        Path plot = directory.resolve("plot.svg");
        Path log = directory.resolve("log");
        Process script = new ProcessBuilder(
                        "bash", ROOT.resolve("scripts/performance-plot.sh").toString(), plot.toString())
                .redirectErrorStream(true)
                .redirectOutput(log.toFile())
                .start();
        try {
            assertTrue(script.waitFor(1, TimeUnit.MINUTES), "the script did not exit");
        } finally {
            script.destroyForcibly();
        }
        assertEquals(0, script.exitValue(), Files.readString(log));
        assertEquals(
                -1,
                Files.mismatch(plot, ROOT.resolve("docs/images/performance.svg")),
                "the plot is outdated: run scripts/performance-plot.sh");
    }

    /** Returns the results that have a peer or a ratio. */
    private static List<Row> comparisons() throws IOException {
        List<Row> rows = table(PAGE).stream()
                .map(Row::parse)
                .filter(row -> !row.peer().isEmpty() || !row.ratio().isEmpty())
                .toList();
        assertFalse(rows.isEmpty(), "no result has a peer");
        return rows;
    }

    /** Returns the rows of a page's results table, without its header. */
    private static List<String> table(String page) throws IOException {
        List<String> rows = Files.readAllLines(ROOT.resolve(page)).stream()
                .dropWhile(line -> !line.equals(HEADER))
                .skip(2)
                .takeWhile(line -> line.startsWith("|"))
                .toList();
        assertFalse(rows.isEmpty(), page + " has no table with the header " + HEADER);
        return rows;
    }
}
