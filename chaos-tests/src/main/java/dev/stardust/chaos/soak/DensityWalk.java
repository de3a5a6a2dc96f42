package dev.stardust.chaos.soak;

import dev.stardust.chaos.ToolException;
import java.io.IOException;
import java.util.stream.Stream;

/**
 * Takes a Linux VM whose layers are mapped by DAX through the operations that must preserve the mapping. After each
 * step, the guest verifies its layers, its memory and its own files.
 */
public final class DensityWalk {
    /** The name of the VM, and of its image from {@link dev.stardust.chaos.linux.DaxImage}. */
    public static final String NAME = "dense";

    /** Fails unless the image's data is intact, is mapped, and can be read by a device. */
    public static final String VERIFY_LAYERS =
            "set -e; sha256sum -cs /srv/sum; mapped-copy /srv/data /root/copy; head -c 1048576 /srv/data | cmp - /root/copy";

    /** Root lifts the guest's own write protection, so that the stores reach the hypervisor. */
    private static final String OVERWRITE =
            """
            set -e; window=/dev/$(ls /sys/bus/virtio/drivers/virtio_pmem/*/ndbus*/region*/namespace*/block)
            if dd if=/dev/zero of=$window count=1; then exit 1; fi
            if dd if=/dev/zero of=/dev/vda bs=4096 count=1 conv=fsync; then exit 1; fi
            blockdev --setrw $window
            dd if=/dev/zero of=$window bs=4096 count=1 conv=fsync
            blockdev --setro $window
            dd if=$window bs=4096 count=1 iflag=direct | head -c 8
            """;

    /** Asks the host where the data is in the window, and compares the bytes there. */
    private static final String VERIFY_SHARING =
            """
            ; PATH=$PATH:/run/stardust
            stardust-memory prefetch /srv/data
            set -- $(stardust-memory map /srv/data 0 1MiB | tail -n 1)
            dd if=$3 bs=4096 skip=$(($4 / 4096)) count=256 2>/dev/null | cmp - /root/copy
            stardust-memory query /root/copy | grep -q private""";

    public enum Step {
        OVERWRITE,
        RESTORE,
        CLONE,
        PAUSE,
        SLEEP,
        COMMIT,
        GROW,
        /** Moves the VM to another worker. */
        VOLUME,
        MIGRATE
    }

    private final HotplugWalk.Commands commands;
    private int host = 1;

    /** Starts the VM on node-1, with further options of {@code run}. */
    public DensityWalk(HotplugWalk.Commands commands, String... options) throws IOException, InterruptedException {
        this.commands = commands;
        commands.run(
                "run -d --name dense --host node-1",
                Stream.concat(Stream.of(options), Stream.of(NAME)).toArray(String[]::new));
        shell(NAME, "echo running >/dev/mark; echo written >/root/file");
        verify(NAME);
    }

    public void take(Step... steps) throws IOException, InterruptedException {
        for (Step step : steps) {
            switch (step) {
                case OVERWRITE -> expect("STSDLAYR", shell(NAME, OVERWRITE));
                case RESTORE -> restore();
                case CLONE -> cloneVm();
                case MIGRATE -> migrate();
                case GROW -> commands.run("update dense --memory 768MiB --disk-size 11GiB");
                case VOLUME -> commands.run("device add dense --volume dense:/data:size=32MiB");
                case PAUSE -> run("pause dense", "unpause dense");
                case SLEEP -> run("sleep dense", "wake dense", "sleep dense");
                case COMMIT -> commit();
            }
            verify(NAME);
        }
    }

    private void restore() throws IOException, InterruptedException {
        String snapshot = commands.run("snapshot create dense").strip();
        shell(NAME, "rm /dev/mark /srv/data");
        commands.run("snapshot restore dense " + snapshot);
    }

    private void cloneVm() throws IOException, InterruptedException {
        commands.run("clone dense --name dense-copy");
        verify("dense-copy");
        shell("dense-copy", "echo changed >>/srv/sum; echo changed >/srv/data");
        commands.run("rm --force dense-copy");
    }

    private void migrate() throws IOException, InterruptedException {
        host = 3 - host;
        commands.run("migrate dense --to node-" + host);
    }

    /** The VM's own copy of the data becomes part of a layer, and so must be mapped too. */
    private void commit() throws IOException, InterruptedException {
        commands.run("commit dense dense-committed");
        expect(
                "written",
                commands.run(
                        "run --rm dense-committed sh -c",
                        "set -e; mapped-copy /root/copy /root/again; " + VERIFY_LAYERS + "; cat /root/file"));
        commands.run("image rm dense-committed");
    }

    private void verify(String vm) throws IOException, InterruptedException {
        expect("running\nwritten", shell(vm, VERIFY_LAYERS + VERIFY_SHARING + "; sync; cat /dev/mark /root/file"));
    }

    private void run(String... lines) throws IOException, InterruptedException {
        for (String line : lines) {
            commands.run(line);
        }
    }

    private String shell(String vm, String script) throws IOException, InterruptedException {
        return commands.run("exec " + vm + " sh -c", script);
    }

    private static void expect(String expected, String actual) {
        ToolException.require(expected.equals(actual.strip()), "expected '" + expected + "', got '" + actual + "'");
    }
}
