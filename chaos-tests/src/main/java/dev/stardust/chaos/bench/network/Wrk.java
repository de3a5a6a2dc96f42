package dev.stardust.chaos.bench.network;

import dev.stardust.chaos.External;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.net.Network.Namespace;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** A running load generator. */
final class Wrk implements AutoCloseable {
    static final int CONNECTIONS = 32;

    private static final String SUMMARY =
            """
            done = function(all, latency)
              local e = all.errors
              print(string.format("result %d %d %d %d", all.requests, all.duration, latency:percentile(99),
                e.connect + e.read + e.write + e.status + e.timeout))
            end
            """;

    /** @param failures socket errors, and responses with a status of 400 or more */
    record Result(long requests, double perSecond, double p99Ms, long failures) {}

    private final Process process;
    private final Path output;

    /** wrk has no option for a name's address, so it gets its own /etc/hosts. */
    Wrk(BenchCluster cluster, Namespace host, String name, int port) throws IOException {
        output = cluster.file("wrk.out");
        String script = "mount --bind " + Files.writeString(cluster.file("hosts"), host.address() + " " + name + "\n")
                + " /etc/hosts && exec wrk -t 1 -c " + CONNECTIONS + " -d " + BenchCluster.TIMEOUT_S
                + " --timeout 30 -s "
                + Files.writeString(cluster.file("wrk.lua"), SUMMARY) + " https://" + name + ":" + port + "/";
        process = new ProcessBuilder(host.wrap(List.of("unshare", "--mount", "sh", "-c", script)))
                .redirectErrorStream(true)
                .redirectOutput(output.toFile())
                .start();
    }

    Result stop() throws IOException, InterruptedException {
        if (process.isAlive()) {
            External.run(BenchCluster.TIMEOUT_S, List.of("sh", "-c", "kill -INT " + process.pid()));
            process.waitFor(BenchCluster.TIMEOUT_S, TimeUnit.SECONDS);
            for (String line : Files.readAllLines(output)) {
                String[] fields = line.split(" ", -1);
                if (fields[0].equals("result")) {
                    long requests = Long.parseLong(fields[1]);
                    return new Result(
                            requests,
                            requests * 1e6 / Long.parseLong(fields[2]),
                            Long.parseLong(fields[3]) / 1e3,
                            Long.parseLong(fields[4]));
                }
            }
        }
        throw new ToolException(ToolException.INTERNAL, "wrk has exited too early: " + Files.readString(output));
    }

    @Override
    public void close() {
        External.kill(process);
    }
}
