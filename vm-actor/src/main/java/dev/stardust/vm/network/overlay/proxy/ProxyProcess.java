package dev.stardust.vm.network.overlay.proxy;

import dev.stardust.vm.network.NetworkNamespace;
import dev.stardust.vm.network.PidFile;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.platform.Programs;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Starts and stops HAProxy, and fills in its configuration. Methods block. */
final class ProxyProcess {
    /** Besides {@code X-Forwarded-*}, the headers from which frameworks take the client's address. */
    private static final List<String> ADDRESS_HEADERS = List.of(
            "forwarded",
            "forwarded-for",
            "x-real-ip",
            "client-ip",
            "x-client-ip",
            "true-client-ip",
            "x-cluster-client-ip",
            "cf-connecting-ip");

    private final ProxyFiles files;
    private final NetworkNamespace namespace;
    private String configuration;

    ProxyProcess(ProxyFiles files, NetworkNamespace namespace) {
        this.files = files;
        this.namespace = namespace;
    }

    private String configuration() throws IOException {
        if (configuration == null) {
            try (InputStream template = ProxyProcess.class.getResourceAsStream("haproxy.cfg")) {
                configuration = new String(template.readAllBytes(), StandardCharsets.US_ASCII)
                        .replace("@DIRECTORY@", files.directory().toString())
                        .replace("@USER@", Integer.toString(ProxyPlan.USER))
                        .replace("@COUNTERS@", Integer.toString(RouteCounts.COUNTERS))
                        .replace("@LATENCY_RULES@", RouteCounts.rules())
                        .replace(
                                "@ADDRESS_PATTERN@",
                                String.join("|", ADDRESS_HEADERS).replace("-", "[^a-z0-9,]"))
                        .replace("@ADDRESS_RULES@", addressRules());
            }
        }
        return configuration;
    }

    /** HAProxy cannot delete headers by a pattern. A trusted proxy does not write underscores, but may pass them on. */
    private static String addressRules() {
        return ADDRESS_HEADERS.stream()
                .flatMap(ProxyProcess::spellings)
                .map(name -> "http-request del-header " + name + " if claims" + (name.contains("_") ? "" : " !trusted"))
                .collect(Collectors.joining("\n    "));
    }

    private static Stream<String> spellings(String header) {
        int hyphen = header.indexOf('-');
        return hyphen < 0
                ? Stream.of(header)
                : spellings(header.substring(hyphen + 1))
                        .flatMap(rest -> Stream.of("-", "_").map(joint -> header.substring(0, hyphen) + joint + rest));
    }

    private Optional<ProcessHandle> running() {
        return PidFile.process(files.pid(), files.pid().toString());
    }

    static Optional<Path> program() {
        return Programs.find("haproxy");
    }

    /** Returns whether the installed HAProxy is running with the configuration of this version of Stardust. */
    boolean isCurrent() throws IOException {
        return PidFile.process(files.pid(), files.configuration(configuration()).toString())
                .filter(process -> !wasUpdated(process))
                .isPresent();
    }

    /** An update of the package, such as a security fix, restarts only the package's own service. */
    private static boolean wasUpdated(ProcessHandle process) {
        return process.info().command().orElse("").endsWith(" (deleted)")
                && program().isPresent();
    }

    /**
     * Starts HAProxy, and returns once it listens. A process with another configuration hands over its listening sockets,
     * and exits when its clients have left.
     */
    void start(Path program) throws IOException {
        Path file = files.configuration(configuration());
        ProxyFiles.write(file, configuration());
        // The node's environment can hold credentials.
        List<String> command = new ArrayList<>(List.of(
                "env",
                "-i",
                program.toString(),
                "-D",
                "-f",
                file.toString(),
                "-p",
                files.pid().toString()));
        running()
                .ifPresent(old ->
                        command.addAll(List.of("-x", files.control().toString(), "-sf", Long.toString(old.pid()))));
        namespace.run(command, "");
    }

    /** Stops HAProxy and its predecessors, and removes their files. */
    static void remove(ProxyFiles files) throws IOException {
        if (Files.exists(files.directory())) {
            ProcessHandle.allProcesses()
                    .filter(process -> isProxy(PidFile.commandLine(process.pid()), files))
                    .forEach(PidFile::end);
            FileTree.delete(files.directory());
        }
    }

    private static boolean isProxy(List<String> command, ProxyFiles files) {
        return command.contains(files.pid().toString()) && command.get(0).endsWith("/haproxy");
    }
}
