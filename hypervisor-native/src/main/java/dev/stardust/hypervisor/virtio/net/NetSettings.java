package dev.stardust.hypervisor.virtio.net;

import dev.stardust.hypervisor.ratelimit.RateLimit;
import java.util.HexFormat;

/**
 * The settings of a virtio network device.
 *
 * @param mac the guest's initial MAC address: 6 bytes, not multicast
 * @param mtu the maximum IP packet size in bytes, {@value #MIN_MTU} to {@value #MAX_MTU}
 * @param receiveLimit the initial rate limit for traffic to the guest
 * @param transmitLimit the initial rate limit for traffic from the guest
 */
public record NetSettings(byte[] mac, int mtu, RateLimit receiveLimit, RateLimit transmitLimit) {
    /** The minimum MTU of IPv4 (RFC 791). */
    public static final int MIN_MTU = 68;

    /** The largest MTU that fits in the configuration space. */
    public static final int MAX_MTU = 65_535;

    public NetSettings {
        mac = mac.clone();
        if (mac.length != NetConfig.MAC_BYTES || (mac[0] & 1) != 0) {
            throw new IllegalArgumentException("invalid MAC address " + text(mac)
                    + ": it must have 6 bytes, and the first byte must be even (unicast)");
        }
        if (mtu < MIN_MTU || mtu > MAX_MTU) {
            throw new IllegalArgumentException("invalid MTU of " + mtu + ": use " + MIN_MTU + " to " + MAX_MTU);
        }
    }

    /** Creates settings without rate limits. */
    public NetSettings(byte[] mac, int mtu) {
        this(mac, mtu, RateLimit.NONE, RateLimit.NONE);
    }

    @Override
    public byte[] mac() {
        return mac.clone();
    }

    /** Returns the MAC address in colon-separated hexadecimal. */
    String macText() {
        return text(mac);
    }

    private static String text(byte[] mac) {
        return HexFormat.ofDelimiter(":").formatHex(mac);
    }
}
