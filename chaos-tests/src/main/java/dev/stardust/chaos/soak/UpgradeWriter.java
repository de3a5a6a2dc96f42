package dev.stardust.chaos.soak;

import static dev.stardust.chaos.ToolException.require;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;

/** A guest that keeps writing to a replicated volume during an upgrade. */
final class UpgradeWriter {
    private static final String VM = "writer";

    /** Appends numbers to a file. Notes in memory which one it found at boot, and which one it has flushed last. */
    private static final String COUNT = "n=$(tail -1 /data/n); echo $((n)) >/dev/next; mv /dev/next /dev/first;"
            + " while :; do n=$((n+1)); echo $n >>/data/n; sync;"
            + " echo $n >/dev/next; mv /dev/next /dev/flushed; sleep 0.5; done";

    private final UpgradeCluster cluster;
    private long flushed;

    UpgradeWriter(UpgradeCluster cluster, Member asked) {
        this.cluster = cluster;
        // The volume places the VM, which would not fail over with a host of its own.
        cluster.run(
                asked, ("volume create ledger --durability replicated --size 64MiB --host " + asked.name()).split(" "));
        String run =
                "run -d --net none --memory 128MiB --restart always --name " + VM + " -v ledger:/data busybox sh -c";
        cluster.run(asked, (run.replace(' ', '\n') + "\n" + COUNT).split("\n", -1));
        requireProgress(asked);
    }

    /** Waits for further flushes. */
    void requireProgress(Member asked) {
        long before = lastFlushed(asked);
        LocalCluster.await(VM + " flushes more numbers", UpgradeCluster.START_MS, () -> {
            flushed = lastFlushed(asked);
            return flushed > before + 1;
        });
    }

    void restart(Member asked) {
        stop(asked);
        start(asked);
    }

    void stop(Member asked) {
        requireProgress(asked);
        cluster.run(asked, "stop", VM);
    }

    /** Starts the guest, and checks that it has all flushed numbers. */
    void start(Member asked) {
        cluster.run(asked, "start", VM);
        LocalCluster.await(
                "the volume is a healthy mirror", UpgradeCluster.START_MS, () -> cluster.get(asked, "/volumes/ledger")
                        .at("/copies/state")
                        .asText()
                        .equals("healthy"));
        requireKept(asked, "its restart");
        requireProgress(asked);
    }

    /** Kills the guest's host, and checks that the guest has all flushed numbers on another. */
    void failOver(Member host, Member asked) {
        requireProgress(asked);
        // Otherwise the check below would read the number that the guest found at its last start.
        require(!isReadyAwayFrom(host, asked), VM + " has left " + host.name() + " during the upgrade");
        LocalCluster.killHost(host);

        LocalCluster.await(VM + " runs on another host", UpgradeCluster.START_MS, () -> isReadyAwayFrom(host, asked));
        requireKept(asked, "the failover");
        requireProgress(asked);
    }

    private void requireKept(Member asked, String event) {
        String first = shell(asked, "until [ -e /dev/first ]; do sleep 0.2; done; cat /dev/first");
        require(
                Long.parseLong(first) >= flushed,
                flushed + " numbers were flushed, but " + first + " are left after " + event);
        require(shell(asked, "awk '$1 != NR' /data/n").isEmpty(), "the file of " + VM + " has gaps");
    }

    private long lastFlushed(Member asked) {
        return Long.parseLong(shell(asked, "cat /dev/flushed 2>/dev/null || echo 0"));
    }

    private String shell(Member asked, String script) {
        return cluster.run(asked, "exec", VM, "sh", "-c", script).strip();
    }

    private boolean isReadyAwayFrom(Member host, Member asked) {
        try {
            JsonNode vm = cluster.get(asked, "/vms/" + VM);
            return vm.path("ready").asBoolean() && !vm.path("host").asText().equals(host.name());
        } catch (CliException noLeaderYet) {
            return false;
        }
    }
}
