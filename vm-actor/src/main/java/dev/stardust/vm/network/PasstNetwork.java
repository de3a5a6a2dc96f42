package dev.stardust.vm.network;

import dev.stardust.chunk.file.ProcessUser;
import dev.stardust.hypervisor.libc.OwnerOnly;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Guests behind NAT where the node has no rights to make networks: a passt(1) for each interface, which passes frames of
 * a unix socket on as ordinary sockets of its user, and gives the guest its address by DHCP. It goes on while its node is
 * away and ends with the machine that is connected to it.
 *
 * <p>Guests do not see each other, nor what listens on the host's loopback address alone.
 */
final class PasstNetwork {
    private static final Subnet SUBNET = Subnet.parse("10.213.0.0/20");

    /** There where the kernel enforces profiles. */
    private static final Path APPARMOR = Path.of("/sys/kernel/security/apparmor");

    private PasstNetwork() {}

    /**
     * An interface that is to be started. Each guest is alone in its subnet, so that any address is free.
     *
     * @param folder where sockets and pid files are; made when needed
     */
    static GuestNic nic(Path folder, String vm, int index, NicSpec spec, String mac, String wantedAddress) {
        String address = wantedAddress == null ? Subnet.text(SUBNET.gateway() + 1) : wantedAddress;
        return new GuestNic(
                vm,
                index,
                null,
                folder.resolve(vm + "-" + index + ".sock").toString(),
                null,
                mac,
                spec.mtu(),
                address + "/" + SUBNET.prefixLength(),
                Subnet.text(SUBNET.gateway()),
                spec.ports());
    }

    /** Starts its passt, in place of one that is left; it listens when this returns. */
    static void start(GuestNic nic, CommandRunner runner) {
        stop(nic);
        Path folder = Path.of(nic.socket()).getParent();
        try {
            Files.createDirectories(folder, OwnerOnly.folder());
        } catch (IOException e) {
            throw new NetworkException("cannot make " + folder + ": " + e.getMessage(), e);
        }
        try {
            runner.run(command(nic, ProcessUser.id()), ""); // It returns when passt is in the background.
        } catch (NetworkException e) {
            throw Files.exists(APPARMOR) && e.getMessage().contains("Permission denied") ? refused(folder, e) : e;
        }
    }

    /** By the profile that comes with passt. */
    static NetworkException refused(Path folder, NetworkException e) {
        String profile = "/etc/apparmor.d/usr.bin.passt";
        return new NetworkException(
                e.getMessage() + ". AppArmor lets passt write below home folders and /tmp only: add the line 'owner "
                        + folder
                        + "/** rw,' to its profile in " + profile + " and run 'apparmor_parser -r " + profile
                        + "', or start the node with a data folder below a home folder",
                e);
    }

    static List<String> command(GuestNic nic, int userId) {
        List<String> command = new ArrayList<>(List.of(
                "passt",
                "--one-off",
                "--quiet",
                "--ipv4-only",
                "--socket",
                nic.socket(),
                "--pid",
                pidFile(nic).toString(),
                "--mtu",
                Integer.toString(nic.mtu()),
                "--address",
                Subnet.text(nic.ip()),
                "--netmask",
                Integer.toString(SUBNET.prefixLength()),
                "--gateway",
                nic.gateway(),
                "--mac-addr",
                NatNetwork.GATEWAY_MAC,
                // Else the gateway's address would lead to what listens on the host's loopback address.
                "--no-map-gw"));
        if (userId == 0) {
            // It would become nobody, who cannot make the socket here.
            command.addAll(List.of("--runas", "0"));
        }
        for (PortForward port : nic.ports()) {
            String address = port.everywhere() ? "" : port.address() + "/";
            command.addAll(
                    List.of("--" + port.transport() + "-ports", address + port.hostPort() + ":" + port.guestPort()));
        }
        return command;
    }

    /** Its passt, if it runs. */
    static Optional<ProcessHandle> process(GuestNic nic) {
        return PidFile.process(pidFile(nic), nic.socket());
    }

    /** Ends its passt, if there is one, and removes its files. */
    static void stop(GuestNic nic) {
        process(nic).ifPresent(PidFile::end);
        try {
            Files.deleteIfExists(Path.of(nic.socket()));
            Files.deleteIfExists(pidFile(nic));
        } catch (IOException e) {
            throw new NetworkException("cannot remove " + nic.socket() + ": " + e.getMessage(), e);
        }
    }

    private static Path pidFile(GuestNic nic) {
        return Path.of(nic.socket().replaceFirst("\\.sock$", ".pid"));
    }
}
