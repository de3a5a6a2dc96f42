package dev.stardust.chaos.bench.network;

import dev.stardust.chaos.External;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;

/** Follows a program that prints the kernel's notifications, and records when each IPv4 address first appears. */
final class AddressMonitor implements AutoCloseable {
    private static final Pattern ADDRESS = Pattern.compile("\\b\\d+\\.\\d+\\.\\d+\\.\\d+\\b");

    private final Map<String, Long> firstSeenNs = new ConcurrentHashMap<>();
    private final Lane lane = Background.shared().lane("address-monitor");
    private final Process process;

    /** @param command a command whose arguments contain no spaces */
    AddressMonitor(String namespace, String command) throws IOException {
        process = new ProcessBuilder(List.of(("nsenter --net=/run/netns/" + namespace + " " + command).split(" ")))
                .redirectError(Redirect.DISCARD) // nft warns about each element of a set that is older than it.
                .start();
        lane.execute(this::read);
    }

    private void read() {
        try (BufferedReader lines = process.inputReader(StandardCharsets.US_ASCII)) {
            for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                long nowNs = System.nanoTime();
                ADDRESS.matcher(line).results().forEach(found -> firstSeenNs.putIfAbsent(found.group(), nowNs));
            }
        } catch (IOException e) {
            if (process.isAlive()) {
                throw new UncheckedIOException(e);
            }
        }
    }

    Optional<Long> firstSeenNs(String address) {
        return Optional.ofNullable(firstSeenNs.get(address));
    }

    @Override
    public void close() {
        External.kill(process);
        lane.shutdownAndWait(BenchCluster.TIMEOUT_MS);
    }
}
