package dev.stardust.chaos.bench.sizes;

import dev.stardust.chaos.External;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;

/** Backs up a sparse disk file with borg and with restic, whose repositories and caches are in the same directory. */
record DiskBackupPeers(Path directory) {
    private static final int TIMEOUT_S = 3_600;

    /** borg skips holes only with its fixed chunker. */
    private static final String BORG = "borg create --sparse --chunker-params fixed,4194304 -C zstd,3 borg::";

    /** restic would read and hash every hole, which takes 25 minutes for 100 GiB. tar leaves them out. */
    private static final String RESTIC = "tar -cS disk | restic backup -q -r restic --stdin";

    Path disk() {
        return directory.resolve("disk");
    }

    void backUpFirst() {
        run("borg init -e none borg; restic init -q -r restic; " + BORG + "first disk; " + RESTIC);
    }

    /** Returns the seconds of the second backup. */
    String timeBorg() {
        return time(BORG + "second disk");
    }

    /** Returns the seconds of a later backup. */
    String timeRestic() {
        return time(RESTIC);
    }

    private String time(String script) {
        long beganNs = System.nanoTime();
        run(script);
        return String.format(Locale.ROOT, "%.1f", (System.nanoTime() - beganNs) / 1e9);
    }

    private void run(String script) {
        External.run(
                TIMEOUT_S,
                List.of(
                        "env",
                        "-C",
                        directory.toString(),
                        "HOME=" + directory,
                        "RESTIC_PASSWORD=none",
                        "sh",
                        "-ec",
                        script));
    }
}
