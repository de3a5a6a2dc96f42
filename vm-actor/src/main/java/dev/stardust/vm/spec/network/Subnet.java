package dev.stardust.vm.spec.network;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * An IPv4 subnet in CIDR form.
 *
 * @param address the network address, as 32 bits
 * @param prefixLength 0 to 32
 */
public record Subnet(int address, int prefixLength) {
    private static final Pattern ADDRESS = Pattern.compile("(\\d{1,3})\\.(\\d{1,3})\\.(\\d{1,3})\\.(\\d{1,3})");
    private static final int MAX_OCTET = 255;

    public Subnet {
        if (prefixLength < 0 || prefixLength > Integer.SIZE) {
            throw new IllegalArgumentException("invalid prefix length " + prefixLength + ": expected 0 to 32");
        }
        if ((address & ~mask(prefixLength)) != 0) {
            throw new IllegalArgumentException(text(address) + "/" + prefixLength + " is not a network address: use "
                    + text(address & mask(prefixLength)) + "/" + prefixLength);
        }
    }

    /**
     * Parses CIDR notation. An address without a prefix is a /32.
     *
     * @throws IllegalArgumentException if the text is invalid
     */
    public static Subnet parse(String text) {
        int slash = text.indexOf('/');
        if (slash < 0) {
            return new Subnet(parseAddress(text), Integer.SIZE);
        }
        String bits = text.substring(slash + 1);
        if (!bits.matches("\\d{1,2}")) {
            throw new IllegalArgumentException("'" + text + "' is not a subnet like 10.213.0.0/20");
        }
        return new Subnet(parseAddress(text.substring(0, slash)), Integer.parseInt(bits));
    }

    /** Parses an address like 10.213.0.2 into 32 bits. */
    public static int parseAddress(String text) {
        Matcher matcher = ADDRESS.matcher(text);
        boolean fits = matcher.matches();
        int address = 0;
        for (int i = 1; fits && i <= matcher.groupCount(); i++) {
            int octet = Integer.parseInt(matcher.group(i));
            fits = octet <= MAX_OCTET;
            address = address << Byte.SIZE | octet;
        }
        if (!fits) {
            throw new IllegalArgumentException("'" + text + "' is not an IPv4 address");
        }
        return address;
    }

    public static String text(int address) {
        return (address >>> 24) + "." + (address >>> 16 & MAX_OCTET) + "." + (address >>> 8 & MAX_OCTET) + "."
                + (address & MAX_OCTET);
    }

    private static int mask(int bits) {
        return bits == 0 ? 0 : -1 << (Integer.SIZE - bits);
    }

    public boolean contains(int other) {
        return (other & mask(prefixLength)) == address;
    }

    public boolean overlaps(Subnet other) {
        return contains(other.address) || other.contains(address);
    }

    public String netmask() {
        return text(mask(prefixLength));
    }

    /** Returns the host's address in the subnet. */
    public int gateway() {
        return address + 1;
    }

    /** The lowest address that a guest may have. */
    public int firstGuest() {
        return address + 2;
    }

    /** The highest address that a guest may have; the one above is for broadcasts. */
    public int lastGuest() {
        return address + ~mask(prefixLength) - 1;
    }

    @Override
    public String toString() {
        return text(address) + "/" + prefixLength;
    }
}
