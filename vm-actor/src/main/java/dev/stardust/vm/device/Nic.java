package dev.stardust.vm.device;

import com.fasterxml.jackson.annotation.JsonIgnore;
import dev.stardust.hypervisor.machine.DevicePart;
import dev.stardust.hypervisor.ratelimit.Rate;
import dev.stardust.hypervisor.ratelimit.RateLimit;
import dev.stardust.hypervisor.virtio.net.NetBackend;
import dev.stardust.hypervisor.virtio.net.NetDevice;
import dev.stardust.hypervisor.virtio.net.NetSettings;
import dev.stardust.hypervisor.virtio.net.PasstBackend;
import dev.stardust.hypervisor.virtio.net.TapBackend;
import dev.stardust.vm.network.PortForward;
import dev.stardust.vm.qemu.QemuPart;
import java.util.HexFormat;
import java.util.List;

/**
 * A network interface on a tap, or a socket of passt, that is there, or on a network that QEMU makes up, whose guest has
 * 10.0.2.15/24, gateway 10.0.2.2 and name server 10.0.2.3.
 *
 * @param tap the tap's name, or null
 * @param socket the socket's path, or null
 * @param mac like 02:53:44:00:01:02
 * @param mtu most bytes of an IP packet
 * @param limitMbits most megabits a second each way, 0 for no limit
 * @param ports ports of the host that lead to the guest, of a network that QEMU makes up
 */
public record Nic(String tap, String socket, String mac, int mtu, int limitMbits, List<PortForward> ports) {
    private static final long BYTES_PER_MBIT = 1_000_000 / 8;

    public Nic {
        ports = ports == null ? List.of() : List.copyOf(ports);
    }

    /** One on a tap or a socket. */
    public Nic(String tap, String socket, String mac, int mtu, int limitMbits) {
        this(tap, socket, mac, mtu, limitMbits, List.of());
    }

    /**
     * One that QEMU makes up: a network of the guest's own, so that all guests may have the same address in it.
     *
     * @param index which of the VM's interfaces
     * @param mac its address, or null for a usual one
     */
    public static Nic madeUp(int index, String mac, int mtu, List<PortForward> ports) {
        return new Nic(null, null, mac == null ? "02:53:44:00:00:0" + index : mac, mtu, 0, ports);
    }

    /** Whether it is one that QEMU makes up. */
    @JsonIgnore
    public boolean isMadeUp() {
        return tap == null && socket == null;
    }

    private static String name(int index) {
        return "network " + index;
    }

    /** The machine's interface of that index, for KVM. */
    public DevicePart ofKvm(int index) {
        RateLimit limit = limitMbits == 0
                ? RateLimit.NONE
                : new RateLimit(Rate.perSecond(limitMbits * BYTES_PER_MBIT), Rate.UNLIMITED);
        NetSettings settings = new NetSettings(HexFormat.ofDelimiter(":").parseHex(mac), mtu, limit, limit);
        NetBackend host = socket == null ? TapBackend.open(tap) : PasstBackend.connect(socket);
        try {
            return new DevicePart(name(index), new NetDevice(host, settings));
        } catch (RuntimeException e) {
            host.close();
            throw e;
        }
    }

    /** The same for QEMU. Ports are forwarded when the guest runs: until then another copy of it may hold them. */
    public QemuPart ofQemu(int index) {
        return ofQemu(index, false);
    }

    /** As the other; from a network that is {@code closed} the guest reaches nobody, and is reached by its ports alone. */
    public QemuPart ofQemu(int index, boolean closed) {
        String id = "net-" + index;
        String host = tap == null
                ? "user,id=" + id + ",ipv6=off" + (closed ? ",restrict=on" : "")
                : "tap,id=" + id + ",ifname=" + tap + ",script=no,downscript=no";
        String guest = "virtio-net-pci,netdev=" + id + ",mac=" + mac + ",host_mtu=" + mtu;
        return QemuPart.of(name(index), "-netdev", host, "-device", guest)
                .forwards(ports.stream()
                        .map(port -> id + " " + port.transport() + ":" + hostAddress(port) + ":" + port.hostPort()
                                + "-:" + port.guestPort())
                        .toList());
    }

    /** Only this host reaches it where nothing else is asked for. */
    public static String hostAddress(PortForward port) {
        return port.address() == null ? "127.0.0.1" : port.address();
    }
}
