package dev.stardust.vm.network;

import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.vm.spec.network.GuestNic;
import dev.stardust.vm.spec.network.NetworkException;
import dev.stardust.vm.spec.network.Subnet;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Manages the dnsmasq process that provides DHCP and DNS to guests behind NAT. It listens only on the bridge and leases
 * only to known MAC addresses. It keeps running while the node is down, and the next node process finds it by its pid
 * file.
 *
 * <p>DHCP is needed because distribution images expect it, and few kernels still read an address from the command line.
 */
public final class Dnsmasq {
    private static final int SIGHUP = 1;

    private final Path directory;
    private final String bridge;
    private final CommandRunner runner;

    /**
     * Creates the manager without starting dnsmasq.
     *
     * @param directory the directory for its files, created on demand
     */
    public Dnsmasq(Path directory, String bridge, CommandRunner runner) {
        this.directory = directory;
        this.bridge = bridge;
        this.runner = runner;
    }

    private Path hostsFile() {
        return directory.resolve("hosts");
    }

    private Path pidFile() {
        return directory.resolve("pid");
    }

    /** No lease file is needed, because each MAC address has a static IP address. */
    static List<String> command(Path directory, String bridge, Subnet subnet) {
        return List.of(
                "dnsmasq",
                "--conf-file=/dev/null",
                "--no-hosts",
                "--interface=" + bridge,
                "--except-interface=lo",
                "--bind-interfaces",
                "--dhcp-authoritative",
                "--dhcp-range=" + Subnet.text(subnet.address()) + ",static," + subnet.netmask() + ",1h",
                "--dhcp-hostsfile=" + directory.resolve("hosts"),
                "--dhcp-lease-max=100000",
                "--leasefile-ro",
                "--quiet-dhcp",
                "--pid-file=" + directory.resolve("pid"));
    }

    /** Builds dnsmasq's hosts file, with one line per interface. A VM's first interface gets the VM's name. */
    static String hosts(List<GuestNic> nics) {
        StringBuilder text = new StringBuilder();
        Set<String> named = new HashSet<>();
        for (GuestNic nic : nics) {
            text.append(nic.mac()).append(',').append(Subnet.text(nic.ip()));
            if (named.add(nic.vm())) {
                text.append(',').append(nic.vm());
            }
            text.append('\n');
        }
        return text.toString();
    }

    /** Starts or reloads dnsmasq for these guests. */
    void serve(Subnet subnet, List<GuestNic> nics) {
        serve(command(directory, bridge, subnet), hosts(nics));
    }

    /** Serves only DHCP, on all interfaces that match the pattern given as the bridge, including future ones. */
    public void serveRouted(Subnet subnet, String hosts, List<String> options) {
        List<String> command = new ArrayList<>(command(directory, bridge, subnet));
        command.set(command.indexOf("--bind-interfaces"), "--port=0");
        command.addAll(options);
        serve(command, hosts);
    }

    public boolean isRunning() {
        return running().isPresent();
    }

    private void serve(List<String> command, String hosts) {
        writeHosts(hosts);
        Optional<ProcessHandle> running = running();
        if (running.isPresent() && PidFile.commandLine(running.get().pid()).equals(command)) {
            int pid = (int) running.get().pid();
            if (Libc.C.tgkill(pid, pid, SIGHUP) == 0) {
                return;
            }
        }
        running.ifPresent(PidFile::end);
        runner.run(command, ""); // dnsmasq returns once it is ready.
    }

    private void writeHosts(String text) {
        try {
            if (!Files.isDirectory(directory)) {
                Files.createDirectory(directory);
            }
            // dnsmasq drops root before it reads these files, so they must be readable regardless of the umask.
            Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
            AtomicWrite.to(hostsFile())
                    .viaSuffix(".new")
                    .beforeRename(
                            file -> Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-r--r--")))
                    .write(text);
        } catch (IOException e) {
            throw new NetworkException("cannot write the DHCP hosts file in " + directory + ": " + e.getMessage(), e);
        }
    }

    /** Stops dnsmasq if it is running, and removes its files. */
    public void stop() {
        running().ifPresent(PidFile::end);
        try {
            for (String name : List.of("hosts.new", "hosts", "pid")) {
                Files.deleteIfExists(directory.resolve(name));
            }
            Files.deleteIfExists(directory);
        } catch (IOException e) {
            throw new NetworkException("cannot remove " + directory + ": " + e.getMessage(), e);
        }
    }

    private Optional<ProcessHandle> running() {
        return PidFile.process(pidFile(), "--pid-file=" + pidFile());
    }
}
