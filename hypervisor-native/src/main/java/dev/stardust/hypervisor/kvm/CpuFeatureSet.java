package dev.stardust.hypervisor.kvm;

import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.BiFunction;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * The CPU features that a host offers or that a guest has seen, and the rules that compare them.
 *
 * @param hypervisor the hypervisor with its accelerator, such as {@code kvm} or {@code qemu/tcg}
 * @param vendor the CPU's vendor, such as {@code GenuineIntel}; {@link #ANY_VENDOR} for a fixed CPU model
 * @param addressBits the width of a physical address, or 0 if the CPU model sets it
 * @param words feature bits by {@code LEAF.SUBLEAF.REGISTER}
 */
public record CpuFeatureSet(String hypervisor, String vendor, int addressBits, Map<String, Long> words) {
    public static final String ANY_VENDOR = "any";

    /** The label of Stardust's VMM. */
    static final String VMM = "kvm";

    private static final int MAX_TEXT = 1500;
    private static final int NAMES_SHOWN = 8;
    private static final Pattern TEXT =
            Pattern.compile("([a-z/]+) (\\w+) (0|[3-6][0-9])((?: [\\w.]+=[0-9a-f]{1,16})*+)");

    public CpuFeatureSet {
        words = new TreeMap<>(words);
        words.values().removeIf(bits -> bits == 0);
        words = Collections.unmodifiableMap(words);
    }

    /** Returns the set of a CPU model that is the same on all hosts with this hypervisor. */
    public static CpuFeatureSet fixed(String hypervisor) {
        return new CpuFeatureSet(hypervisor, ANY_VENDOR, 0, Map.of());
    }

    /**
     * Parses the result of {@link #toString}.
     *
     * @throws IllegalArgumentException if the text has another form
     */
    public static CpuFeatureSet parse(String text) {
        Matcher parts = TEXT.matcher(text);
        if (text.length() > MAX_TEXT || !parts.matches()) {
            throw new IllegalArgumentException("the list of CPU features is damaged");
        }
        Map<String, Long> words = new TreeMap<>();
        for (String word : parts.group(4).split(" ")) {
            int at = word.indexOf('=');
            if (at > 0) {
                words.put(word.substring(0, at), Long.parseUnsignedLong(word.substring(at + 1), 16));
            }
        }
        return new CpuFeatureSet(parts.group(1), parts.group(2), Integer.parseInt(parts.group(3)), words);
    }

    @Override
    public String toString() {
        return words.entrySet().stream()
                .map(word -> " " + word.getKey() + "=" + Long.toHexString(word.getValue()))
                .collect(Collectors.joining("", hypervisor + " " + vendor + " " + addressBits, ""));
    }

    /** Returns whether both sets are of one hypervisor and vendor, so that a guest could move between their hosts. */
    public boolean isLike(CpuFeatureSet other) {
        return hypervisor.equals(other.hypervisor) && vendor.equals(other.vendor);
    }

    /** Returns the features that both sets have. */
    public CpuFeatureSet commonWith(CpuFeatureSet other) {
        return new CpuFeatureSet(hypervisor, vendor, Math.min(addressBits, other.addressBits), words)
                .map((key, bits) -> key.equals(FeatureWord.CAPABILITIES.key)
                        ? commonCapabilities(bits, other.bits(key))
                        : bits & other.bits(key));
    }

    /** An immune CPU lacks the bit of the remedy, which the guest still needs for the other CPU. */
    private static long commonCapabilities(long one, long other) {
        long common = one & other;
        for (Map.Entry<Long, Long> remedy : FeatureWord.IMMUNITY_BY_REMEDY.entrySet()) {
            long immunity = remedy.getValue();
            if ((one & immunity) == immunity || (other & immunity) == immunity) {
                common |= ((one & immunity) == immunity ? other : one) & remedy.getKey();
            }
        }
        return common;
    }

    /** Returns the features that {@link FeatureWord} lists. */
    public CpuFeatureSet allowed() {
        return map((key, bits) ->
                bits & FeatureWord.withKey(key).map(word -> word.allowed).orElse(0L) & ~duplicates(key));
    }

    /** Returns the features of this guest without which it cannot run on that host. Ignores hypervisor and vendor. */
    public CpuFeatureSet missingOn(CpuFeatureSet host) {
        return map((key, bits) -> bits
                & ~host.bits(key)
                & ~FeatureWord.withKey(key).map(word -> word.hints).orElse(0L)
                & ~host.duplicates(key));
    }

    /** On AMD, Intel's mitigation bits add nothing to AMD's own, and kernel updates remove them. */
    private long duplicates(String key) {
        boolean amd = vendor.equals("AuthenticAMD") || vendor.equals("HygonGenuine");
        return amd && key.equals(FeatureWord.EXTENDED_EDX.key) ? FeatureWord.INTEL_MITIGATIONS : 0;
    }

    public boolean isEmpty() {
        return words.isEmpty();
    }

    /** Returns the names of the features. One that {@link FeatureWord} does not list is named by its position. */
    public Set<String> names() {
        Set<String> names = new LinkedHashSet<>();
        words.forEach((key, bits) -> {
            Map<Integer, String> known =
                    FeatureWord.withKey(key).map(FeatureWord::names).orElse(Map.of());
            for (long rest = bits; rest != 0; rest &= rest - 1) {
                int bit = Long.numberOfTrailingZeros(rest);
                names.add(known.getOrDefault(bit, "CPUID " + key + " bit " + bit));
            }
        });
        return names;
    }

    /** Returns the first few names, for a message. */
    public String summary() {
        List<String> names = List.copyOf(new TreeSet<>(names()));
        return names.size() <= NAMES_SHOWN
                ? String.join(", ", names)
                : String.join(", ", names.subList(0, NAMES_SHOWN)) + " and " + (names.size() - NAMES_SHOWN) + " more";
    }

    /** Returns the set of another hypervisor on the same CPU, given the CPUID bits that it offers. */
    public CpuFeatureSet on(String otherHypervisor, Map<String, Long> cpuid) {
        return new CpuFeatureSet(otherHypervisor, vendor, addressBits, cpuid).withCapabilities(capabilities());
    }

    /** Returns the value of the MSR IA32_ARCH_CAPABILITIES. */
    long capabilities() {
        return bits(FeatureWord.CAPABILITIES.key) ^ FeatureWord.WEAKNESSES;
    }

    CpuFeatureSet withCapabilities(long msr) {
        Map<String, Long> all = new TreeMap<>(words);
        all.put(FeatureWord.CAPABILITIES.key, (msr ^ FeatureWord.WEAKNESSES) & FeatureWord.CAPABILITIES.allowed);
        return new CpuFeatureSet(hypervisor, vendor, addressBits, all);
    }

    long bits(String key) {
        return words.getOrDefault(key, 0L);
    }

    private CpuFeatureSet map(BiFunction<String, Long, Long> change) {
        Map<String, Long> changed = new TreeMap<>(words);
        changed.replaceAll(change);
        return new CpuFeatureSet(hypervisor, vendor, addressBits, changed);
    }
}
