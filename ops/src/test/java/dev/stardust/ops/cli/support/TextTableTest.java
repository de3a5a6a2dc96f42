package dev.stardust.ops.cli.support;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.cli.context.Units;
import java.io.PrintWriter;
import java.io.StringWriter;
import org.junit.jupiter.api.Test;

final class TextTableTest {
    @Test
    void columnsAreAsWideAsTheirWidestCell() {
        StringWriter text = new StringWriter();
        new TextTable("NAME", "STATE")
                .row("a", "running")
                .row("long-name", null)
                .print(new PrintWriter(text));
        assertEquals("NAME        STATE\na           running\nlong-name\n", text.toString());
    }

    @Test
    void formatsDurationsAndSizes() {
        assertEquals("", Units.duration(0));
        assertEquals("59s", Units.duration(59_999));
        assertEquals("1m1s", Units.duration(61_000));
        assertEquals("2h3m", Units.duration((2 * 3600 + 3 * 60) * 1000L));
        assertEquals("1.5 KiB", Sizes.format(1536));
        assertEquals("512.0 MiB", Sizes.format(512L << 20));
    }
}
