package dev.stardust.vm.actor;

import dev.stardust.vm.catalog.ImageLinux;
import dev.stardust.vm.catalog.ResolvedSpec;

/** The command line of a Linux that is started from an image; the agent's own words are in docs/internals/formats-agent.md. */
public final class LinuxWords {
    /** What a network that QEMU makes up gives to its guest. */
    static final String QEMU_ADDRESS = "10.0.2.15/24,10.0.2.2,10.0.2.3";

    /** The guest asks the network. */
    static final String DHCP = "dhcp";

    private static final String ADDRESS = "stardust.ip=";
    private static final String HOST = "stardust.host=";

    private LinuxWords() {}

    /**
     * The words for that VM.
     *
     * @param address the guest's address, gateway and name server on its first network, {@link #DHCP}, or null without one
     */
    public static String of(ResolvedSpec spec, String address) {
        return of(spec, address, spec.hostName(), spec.id());
    }

    private static String of(ResolvedSpec spec, String address, String host, String id) {
        ImageLinux linux = spec.linux();
        String own = spec.boot().args();
        StringBuilder words = new StringBuilder("console=ttyS0 quiet loglevel=1 panic=-1");
        add(words, HOST, host);
        add(words, "stardust.id=", id);
        if (linux.initrd() != null) {
            add(words, "rdinit=", "/stardust-agent");
            add(words, "root=", linux.root());
            add(words, "rootfstype=", linux.rootType());
            // The agent writes to the root before the init would make it writable, and without an fstab none does.
            add(words, spec.disks().get(0).readOnly() ? "ro" : "rw", "");
        } else {
            add(words, "stardust.root=", linux.root());
            add(words, "stardust.rootfstype=", linux.rootType());
            add(words, "stardust.init=", linux.init());
            if (spec.disks().get(0).readOnly()) {
                add(words, "stardust.ro", "");
            }
            if (spec.disks().get(0).image() != null) {
                add(words, "stardust.grow", "");
            }
            if (!spec.extras().volumes().isEmpty()) {
                add(words, "stardust.volumes", "");
            }
        }
        if (!hasOwnAddress(spec)) {
            add(words, ADDRESS, address);
        }
        // Later words count, and those of whoever runs the VM most.
        add(words, linux.args(), "");
        add(words, own, "");
        return words.toString();
    }

    /** Whether its user says what its address is. */
    static boolean hasOwnAddress(ResolvedSpec spec) {
        return spec.boot().args().contains(ADDRESS);
    }

    /** The same words for all that differ in their names and ids alone. */
    static String ofAny(ResolvedSpec spec, String address) {
        return of(spec, address, null, null);
    }

    private static void add(StringBuilder words, String word, String value) {
        if (word != null && value != null && !(word + value).isEmpty()) {
            words.append(' ').append(word).append(value);
        }
    }
}
