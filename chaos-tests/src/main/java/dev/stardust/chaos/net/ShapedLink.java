package dev.stardust.chaos.net;

import dev.stardust.chaos.External;
import dev.stardust.chaos.ToolException;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Two network namespaces that are joined by a link with a given rate, round-trip time and loss. Only the traffic
 * between the two is shaped and counted: this process reaches both addresses through an unshaped {@link Network}. Needs
 * root and iproute2.
 */
public final class ShapedLink implements AutoCloseable {
    /** The name of the link's interface in both namespaces. */
    static final String DEVICE = "wire";

    private static final int TIMEOUT_S = 20;
    private static final Pattern SENT = Pattern.compile("Sent (\\d+) bytes");

    /** Larger than a segmentation offload packet, which the token bucket would otherwise split at a cost in CPU. */
    private static final long MIN_BURST_BYTES = 96 << 10;

    private final Network network;
    private final Network.Namespace first;
    private final Network.Namespace second;
    private DelayLine delay;

    /**
     * The properties of a link, which are the same in both directions. Its queue holds 20 ms of traffic.
     *
     * @param megabits the rate in Mbit/s
     * @param roundTripMs the round-trip time of the idle link
     * @param loss the share of packets that are dropped at random, from 0 to 1
     */
    public record Shape(int megabits, int roundTripMs, double loss) {
        /** 1 Gbit/s without delay or loss. */
        public static final Shape GIGABIT = new Shape(1000, 0, 0);

        /** Faster than any host can send. */
        public static final Shape UNLIMITED = new Shape(200_000, 0, 0);

        /** 100 Mbit/s with a round trip of 50 ms and 0.1% loss. */
        public static final Shape LONG_DISTANCE = new Shape(100, 50, 0.001);

        public long bytesPerSecond() {
            return megabits * 1_000_000L / Byte.SIZE;
        }
    }

    private ShapedLink(Network network) {
        this.network = network;
        first = network.add("a");
        second = network.add("b");
    }

    /** Creates the namespaces and the link, and cleans up on failure. See {@link Network#create} for the names. */
    public static ShapedLink create(String prefix, String subnet, Shape shape) {
        Network network = Network.create(prefix, subnet);
        try {
            ShapedLink link = new ShapedLink(network);
            link.connect(shape);
            return link;
        } catch (RuntimeException e) {
            network.close();
            throw e;
        }
    }

    private void connect(Shape shape) {
        boolean direct = shape.roundTripMs() == 0 && shape.loss() == 0;
        if (direct) {
            run(first, "ip link add " + DEVICE + " type veth peer name " + DEVICE + " netns " + second.name());
        } else {
            run(first, "ip tuntap add " + DEVICE + " mode tap");
            run(second, "ip tuntap add " + DEVICE + " mode tap");
        }
        configure(first, second, shape);
        configure(second, first, shape);
        if (!direct) {
            delay = DelayLine.start(first, second, shape);
        }
    }

    private static void configure(Network.Namespace host, Network.Namespace peer, Shape shape) {
        long burst = Math.max(MIN_BURST_BYTES, shape.bytesPerSecond() / 500);
        run(host, "ip link set " + DEVICE + " txqueuelen 10000 up");
        run(host, "ip route add " + peer.address() + "/32 dev " + DEVICE + " src " + host.address());
        run(
                host,
                "tc qdisc add dev " + DEVICE + " root tbf rate " + shape.megabits() + "mbit burst " + burst
                        + " latency 20ms");
    }

    /** One end of the link. {@link Network.Namespace#wrap} and {@link NamespaceThread} run code there. */
    public Network.Namespace first() {
        return first;
    }

    /** The other end of the link. */
    public Network.Namespace second() {
        return second;
    }

    /** Returns the bytes that one end has put on the link, with the Ethernet, IP and transport header of each packet. */
    public long sentBytes(Network.Namespace end) {
        // An interface's own counters include the headers only once for each segmentation offload packet.
        String statistics = run(end, "tc -s qdisc show dev " + DEVICE);
        Matcher sent = SENT.matcher(statistics);
        if (!sent.find()) {
            throw new ToolException(ToolException.INTERNAL, "tc printed no byte count: " + statistics);
        }
        return Long.parseLong(sent.group(1));
    }

    /** Returns the bytes on the link so far, in both directions. */
    public long wireBytes() {
        return sentBytes(first) + sentBytes(second);
    }

    private static String run(Network.Namespace host, String command) {
        return External.run(TIMEOUT_S, host.wrap(List.of(command.split(" "))));
    }

    @Override
    public void close() {
        try {
            if (delay != null) {
                delay.close();
            }
        } finally {
            delay = null;
            network.close();
        }
    }
}
