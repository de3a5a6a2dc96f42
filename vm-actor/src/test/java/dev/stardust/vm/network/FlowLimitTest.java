package dev.stardust.vm.network;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Path;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A small program stands in for QEMU's user network, and opens 300 flows. */
class FlowLimitTest {
    @TempDir
    static Path directory;

    @BeforeAll
    static void build() throws Exception {
        FlowLimit.write(directory);
        Path source = Path.of(FlowLimitTest.class.getResource("/guests/flows.c").toURI());
        new ProcessRunner().run("gcc", "-o", directory + "/flows", source.toString());
    }

    /** A table of 256 entries allows 64 flows and 16 open connections. The program itself uses one UDP flow. */
    @ParameterizedTest
    @CsvSource({"256, udp, 63", "256, tcp-closed, 64", "256, tcp-open, 16", "0, udp, 300", "262144, tcp-open, 300"})
    void aProcessGetsItsShareOfTheTable(int tableSize, String kind, String passed) {
        String output = new ProcessRunner()
                .run(
                        "env",
                        "LD_PRELOAD=" + directory.resolve(FlowLimit.LIBRARY),
                        FlowLimit.TABLE_SIZE + "=" + tableSize,
                        directory + "/flows",
                        "127.0.0.1",
                        kind);
        assertEquals(passed, output.strip());
    }
}
