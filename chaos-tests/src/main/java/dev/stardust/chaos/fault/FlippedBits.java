package dev.stardust.chaos.fault;

import static dev.stardust.chaos.ToolException.require;

import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.File;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Random;

/**
 * Corrupts every chunk of an image in a running host's chunk store. Guests on that host and on others must still read
 * correct data.
 */
final class FlippedBits {
    private FlippedBits() {}

    static String inject(ChaosCluster stage, Member host) throws IOException {
        Member other = stage.otherThan(host);
        // Import on this host. Another importer could keep the chunks, and would never request them from this host.
        ReadProbe probe = stage.probe(host);
        probe.requireReadOn(host); // The host now has all chunks of the image.
        Path segments = host.data().resolve("segments");
        File setAside = segments.resolve("quarantine.json").toFile();
        long setAsideBefore = setAside.length();
        int flipped = 0;
        try (DirectoryStream<Path> files = Files.newDirectoryStream(segments, "*.seg")) {
            for (Path file : files) {
                flipped += flip(file, probe.stamp(), stage.random());
            }
        }
        require(flipped > 0, "cannot corrupt the test image: none of its blocks were found in " + segments);
        probe.requireReadOn(host);
        probe.requireReadOn(other);
        require(setAside.length() > setAsideBefore, host.name() + " did not quarantine any corrupt chunk");
        probe.remove();
        return flipped + " bits flipped; a new guest on the host still read correct data";
    }

    /** Flips one bit in every occurrence of the stamp, and returns the number of flips. */
    private static int flip(Path segment, long stamp, Random random) throws IOException {
        int flipped = 0;
        ByteBuffer bytes = ByteBuffer.wrap(Files.readAllBytes(segment));
        try (RandomAccessFile file = new RandomAccessFile(segment.toFile(), "rw")) {
            for (int at = 0; at <= bytes.limit() - Long.BYTES; at++) {
                if (bytes.getLong(at) == stamp) {
                    file.seek(at);
                    file.writeLong(stamp ^ (1L << random.nextInt(Long.SIZE)));
                    flipped++;
                }
            }
        }
        return flipped;
    }
}
