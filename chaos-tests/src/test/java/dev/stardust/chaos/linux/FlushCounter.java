package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Operator;
import dev.stardust.ops.api.FileTask;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.util.List;
import java.util.regex.Pattern;

/** Watches a guest that runs {@link #COMMAND}, to check that a failover loses no flushed write. */
record FlushCounter(Operator operator, String vm) {
    /** The VM field with a command that appends numbers to a file, and prints each once it is flushed. */
    static final String COMMAND = "command: [sh, -c, 'mkdir -p /data; n=$(tail -1 /data/n);"
            + " while :; do n=$((n+1)); echo $n >>/data/n; sync; echo flushed $n; sleep 0.05; done']";

    private static final Pattern FLUSHED = Pattern.compile("flushed ([0-9]+)\\s");

    /** Waits until the guest has printed this many numbers on a host. */
    void awaitFlushes(Member host, int count) {
        eventually(
                "VM " + vm + " has flushed " + count + " numbers on " + host.name(),
                () -> numbers(host).size() >= count);
    }

    /** Checks that the VM has failed over with all that it flushed on a host that is still down. */
    void assertContinuesAfter(Member killed) throws Exception {
        long last = numbers(killed).stream().mapToLong(Long::longValue).max().orElseThrow();
        Member heir = operator.nodes().member(operator.of(vm, "host"));
        awaitFlushes(heir, 1);
        long first = numbers(heir).get(0);
        assertTrue(
                first == last + 1 || first == last + 2,
                () -> "the last flushed number was " + last + ", but VM " + vm + " resumed at " + first);
        assertEquals("0\n", operator.shell(vm, "awk '$1 != NR {wrong++} END {print wrong + 0}' /data/n"));
    }

    private List<Long> numbers(Member host) {
        String log = FileTask.done(() -> Files.exists(host.serialLog(vm))
                ? Files.readString(host.serialLog(vm), StandardCharsets.ISO_8859_1)
                : "");
        return FLUSHED.matcher(log)
                .results()
                .map(found -> Long.valueOf(found.group(1)))
                .toList();
    }
}
