package dev.stardust.chaos.bench.store;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.s3.FaultProxy;
import dev.stardust.chaos.s3.S3Server;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;

/** Measures how much a new cluster reads from a bucket until a VM with a 1 GiB Debian image prints its first line. */
record ColdBucketPart(Path directory, Path debian) {
    private static final long IMAGE_BYTES = 1L << 30;
    private static final int FILLER_MIB = 400;
    private static final int TIMEOUT_S = 300;

    void addTo(Report report) throws IOException {
        try (Teardown teardown = new Teardown()) {
            S3Server server = teardown.add(new S3Server(directory.resolve("s3")));
            try (Teardown lost = new Teardown()) {
                GuestNode source = BackupPart.startNode(directory.resolve("old"), lost);
                source.cli("image build busybox"); // Imports the default kernel.
                source.cli("image import --boot --name debian " + buildImage());
                source.cli("cluster backup --to " + server.url("cold"));
            }
            FaultProxy counter = teardown.add(new FaultProxy(server.port()));
            GuestNode node = BackupPart.startNode(directory.resolve("new"), teardown);
            Timing time = Timing.of(() -> {
                node.cli("cluster restore --yes --from " + S3Server.url("cold", counter));
                String output = node.cli("run --name cold --memory 256MiB debian cat /etc/os-release");
                if (!output.contains("Debian")) {
                    throw new ToolException(ToolException.INTERNAL, "the VM printed: " + output);
                }
            });
            double read = (double) counter.downloadedBytes();
            double stored = (double) DiskUse.bytes(server.objects());
            report.add(String.format(
                    Locale.ROOT,
                    "A new cluster restored a backup and ran `cat` in a 1 GiB image (Debian and %d MiB of random data) in"
                            + " %.1f s. By the VM's exit it had read %.1f MB in %d requests, including the kernel and the"
                            + " pack indexes: %.1f%% of the image's size, and %.1f%% of the %.0f MB in the bucket.",
                    FILLER_MIB,
                    time.wallS(),
                    read / 1e6,
                    counter.requests().size(),
                    100 * read / IMAGE_BYTES,
                    100 * read / stored,
                    stored / 1e6));
        }
    }

    private Path buildImage() {
        Path image = directory.resolve("image");
        String script = "cp --sparse=always \"$1\" \"$2\"; resize2fs -f \"$2\" 1G; head -c " + FILLER_MIB
                + "M /dev/urandom >\"$2.filler\"; debugfs -w -R \"write $2.filler filler\" \"$2\"; rm \"$2.filler\"";
        External.run(TIMEOUT_S, List.of("sh", "-ec", script, "sh", debian.toString(), image.toString()));
        return image;
    }
}
