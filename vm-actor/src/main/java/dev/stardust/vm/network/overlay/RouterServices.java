package dev.stardust.vm.network.overlay;

import static dev.stardust.vm.spec.network.Subnet.text;

import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.vm.network.Dnsmasq;
import dev.stardust.vm.network.PidFile;
import dev.stardust.vm.network.overlay.dns.NameServer;
import dev.stardust.vm.network.overlay.dns.NameServerFiles;
import dev.stardust.vm.network.overlay.dns.Zone;
import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.spec.network.NetworkException;
import dev.stardust.vm.spec.network.ResolvConf;
import dev.stardust.vm.state.ClusterSubnet;
import java.io.File;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Optional;

/** The router's DHCP server and name server. Both are processes that outlive the node. */
final class RouterServices {
    private static final int START_TIMEOUT_S = 60;

    private final RouterNames names;
    private final NameServerFiles files;
    private volatile Process starting;
    private Zone zone;
    private String leases;

    RouterServices(RouterNames names) {
        this.names = names;
        files = new NameServerFiles(names.directory());
    }

    private static Dnsmasq dhcp(RouterNames names) {
        return new Dnsmasq(names.directory().resolve("dhcp"), RouterNames.PORTS + "*", names.namespace());
    }

    private static Optional<ProcessHandle> nameServer(RouterNames names) {
        return PidFile.process(
                new NameServerFiles(names.directory()).pid(), names.directory().toString());
    }

    /** Updates both servers, and starts one that is not running. The name server may not be ready yet. */
    void apply(RouterPlan plan) throws IOException {
        Zone wanted = plan.zone();
        if (zone == null) {
            // dnsmasq drops root before it reads its files.
            Files.setPosixFilePermissions(
                    Files.createDirectories(names.directory()), PosixFilePermissions.fromString("rwxr-xr-x"));
            nameServer(names).filter(RouterServices::isOlder).ifPresent(ProcessHandle::destroyForcibly);
        }
        if (!wanted.equals(zone)) {
            files.writeZone(wanted);
            zone = wanted;
        }
        if (nameServer(names).isEmpty() && (starting == null || !starting.isAlive())) {
            starting = startNameServer(plan.subnet());
        }
        String reservations = plan.leases();
        if (!reservations.equals(leases) || !dhcp(names).isRunning()) {
            String gateway = text(plan.subnet().gateway());
            dhcp(names)
                    .serveRouted(
                            plan.subnet().whole(),
                            reservations,
                            List.of(
                                    "--shared-network=" + gateway + ","
                                            + text(plan.subnet().firstVm()),
                                    "--dhcp-option=option:router," + gateway,
                                    "--dhcp-option=option:dns-server," + gateway,
                                    "--dhcp-option=option:domain-name," + ClusterInterface.SEARCH_DOMAIN,
                                    "--dhcp-option=option:domain-search," + ClusterInterface.SEARCH_DOMAIN));
            leases = reservations;
        }
    }

    /** A name server of an earlier version resolves names by other rules. The next round replaces it. */
    private static boolean isOlder(ProcessHandle server) {
        try {
            return !Files.readString(
                            Path.of("/proc", Long.toString(server.pid()), "cmdline"), StandardCharsets.ISO_8859_1)
                    .contains("\0" + Zone.VERSION + "\0");
        } catch (IOException exited) {
            return false;
        }
    }

    private Process startNameServer(ClusterSubnet subnet) throws IOException {
        Files.deleteIfExists(files.log());
        Files.createFile(files.log(), OwnerOnly.file());
        return new ProcessBuilder(
                        "setsid",
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "--add-opens=java.base/jdk.internal.misc=ALL-UNNAMED",
                        "-Xmx64m",
                        "-XX:+UseSerialGC",
                        "-XX:TieredStopAtLevel=1",
                        "-XX:-UsePerfData",
                        "-XX:+ExitOnOutOfMemoryError",
                        "-Dslf4j.provider=org.slf4j.helpers.NOP_FallbackServiceProvider",
                        "-cp",
                        System.getProperty("java.class.path"),
                        NameServer.class.getName(),
                        names.directory().toString(),
                        names.namespace().name(),
                        text(subnet.gateway()),
                        ResolvConf.path().toString(),
                        NameServer.DOCKER_ADDRESS,
                        Zone.VERSION)
                .redirectInput(new File("/dev/null"))
                .redirectErrorStream(true)
                .redirectOutput(Redirect.to(files.log().toFile()))
                .start();
    }

    /** Waits until the name server answers. Thread-safe. */
    void awaitNameServer() {
        Router.await(() -> nameServer(names).isPresent() || (starting != null && !starting.isAlive()), START_TIMEOUT_S);
        if (nameServer(names).isEmpty()) {
            throw new NetworkException("the name server of the cluster network has not started: see " + files.log());
        }
    }

    long refusedNames(int address) {
        return files.readRefused().getOrDefault(text(address), 0L);
    }

    void stopStarting() {
        if (starting != null) {
            PidFile.end(starting.toHandle());
        }
    }

    static void stop(RouterNames names) {
        nameServer(names).ifPresent(PidFile::end);
        dhcp(names).stop();
    }
}
