package dev.stardust.vm.network;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.vm.platform.RunsIn;
import dev.stardust.vm.spec.network.NetworkException;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** Runs the host's network tools as child processes, with a timeout of two minutes. */
@RunsIn(BOTH)
public final class ProcessRunner implements CommandRunner {
    private static final long DEADLINE_SECONDS = 120;
    private static final int NOT_FOUND = 127;
    private static final Map<String, String> PACKAGES = Map.of(
            "ip", "iproute2", "nft", "nftables", "dnsmasq", "dnsmasq-base", "sysctl", "procps", "passt", "passt");

    @Override
    public String run(List<String> command, String input) {
        Process process;
        try {
            process = new ProcessBuilder(command).start();
        } catch (IOException e) {
            throw missing(command.get(0), e);
        }
        try {
            CompletableFuture<String> output = readAll(process.getInputStream());
            CompletableFuture<String> errors = readAll(process.getErrorStream());
            write(process, input);
            if (!process.waitFor(DEADLINE_SECONDS, TimeUnit.SECONDS)) {
                throw new NetworkException(String.join(" ", command) + " timed out after " + DEADLINE_SECONDS + " s");
            }
            if (process.exitValue() == NOT_FOUND && command.get(0).equals("env")) {
                throw missing(
                        command.stream()
                                .skip(1)
                                .filter(word -> !word.contains("="))
                                .findFirst()
                                .orElseThrow(),
                        null);
            }
            if (process.exitValue() != 0) {
                throw new NetworkException(
                        String.join(" ", command) + " failed: " + errors.join().strip());
            }
            return output.join();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new NetworkException("interrupted while running " + command.get(0), e);
        } finally {
            process.destroyForcibly();
        }
    }

    private static NetworkException missing(String program, IOException cause) {
        return new NetworkException(
                "cannot run " + program + ": install the package " + PACKAGES.getOrDefault(program, program)
                        + ", and make sure that /usr/sbin is in PATH",
                cause);
    }

    private static CompletableFuture<String> readAll(java.io.InputStream stream) {
        return CompletableFuture.supplyAsync(() -> {
            try (stream) {
                return new String(stream.readAllBytes(), StandardCharsets.UTF_8);
            } catch (IOException e) {
                return ""; // The process was killed, which run() reports.
            }
        });
    }

    private static void write(Process process, String input) {
        try (OutputStream to = process.getOutputStream()) {
            to.write(input.getBytes(StandardCharsets.UTF_8));
        } catch (IOException e) {
            // The process exited early. Its exit status and error output give the reason.
            return;
        }
    }
}
