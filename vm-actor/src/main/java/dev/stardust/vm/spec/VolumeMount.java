package dev.stardust.vm.spec;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.text.Sizes;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;

/**
 * The mount of a named volume in a VM. A volume is a persistent disk on one host that outlives VMs.
 *
 * @param name the volume's name
 * @param path the mount point in the guest, absolute and normalized
 * @param readOnly whether the guest may only read it
 * @param sizeMib the size in MiB if the volume is created for this VM; 0 for the existing size or {@link
 *     #DEFAULT_SIZE_MIB}
 * @param content the manifest of the initial content, or null for an empty volume
 * @param was the volume's name when the guest was saved, if it differs; the guest identifies the disk by it
 * @param replicated true if flushed writes are also stored on other hosts, otherwise null
 * @param dedup true if the writes are deduplicated in the background, otherwise null
 * @param populate true if an empty volume gets the files that the image has at its path, otherwise null
 */
public record VolumeMount(
        String name,
        String path,
        boolean readOnly,
        int sizeMib,
        String content,
        String was,
        Boolean replicated,
        Boolean dedup,
        @JsonInclude(JsonInclude.Include.NON_NULL) Boolean populate) {
    /** The default size of a volume. */
    public static final int DEFAULT_SIZE_MIB = 10 << 10;

    /** The minimum size. A smaller volume cannot hold the ext4 metadata. */
    public static final int LEAST_SIZE_MIB = 16;

    /** The maximum size. */
    public static final int MOST_SIZE_MIB = 8 << 20;

    private static final Pattern NAME = Pattern.compile("[a-z0-9][a-z0-9_.-]{0,62}");
    private static final Pattern TEXT = Pattern.compile("[^\\p{Cntrl}]*");
    private static final int MAX_NAME = 63;
    private static final int MAX_PATH = 1024;

    /** System directories of the guest, which a volume must not cover. */
    private static final List<Path> SYSTEM =
            List.of(Path.of("/proc"), Path.of("/sys"), Path.of("/dev"), Path.of("/run"));

    private static final int MIB_PER_TIB = 1 << 20;
    private static final int SERIAL_DIGITS = 16;
    private static final int SHORT_DIGITS = 8;

    /** Creates a mount that copies no files from the image. */
    public VolumeMount(
            String name,
            String path,
            boolean readOnly,
            int sizeMib,
            String content,
            String was,
            Boolean replicated,
            Boolean dedup) {
        this(name, path, readOnly, sizeMib, content, was, replicated, dedup, null);
    }

    /** Creates a mount of a volume that is initially empty. */
    public VolumeMount(String name, String path, boolean readOnly, int sizeMib) {
        this(name, path, readOnly, sizeMib, null, null, null, null);
    }

    /** Returns an error message for an invalid volume name, or an empty string. */
    public static String wrongName(String text) {
        if (text.indexOf('/') > 0 && !text.startsWith(".")) {
            return "a volume name cannot contain a slash; to mount a host directory, start its path with / or ./";
        }
        if (text.startsWith("/") || text.startsWith(".")) {
            return "this is a path, not a volume name; to mount a host directory, use 'folder' instead of 'name'";
        }
        return NAME.matcher(text).matches()
                ? ""
                : "a volume name must be 1 to 63 characters from a-z, 0-9, '_', '.' and '-', and start with a"
                        + " letter or digit";
    }

    /** Returns an error message for an invalid mount point, or an empty string. */
    public static String wrongPath(String text) {
        return isPath(text)
                ? ""
                : "a mount point must be an absolute path without '.', '..' or double slashes, and cannot be"
                        + " / or lie in /proc, /sys, /dev or /run";
    }

    private static boolean isPath(String text) {
        if (!text.startsWith("/")
                || text.length() > MAX_PATH
                || !TEXT.matcher(text).matches()) {
            return false;
        }
        Path path = Path.of(text);
        return path.normalize().toString().equals(text)
                && path.getNameCount() > 0
                && SYSTEM.stream().noneMatch(path::startsWith);
    }

    /** Returns an error message for an invalid volume size, or an empty string. */
    public static String wrongSize(String text) {
        long mib = Sizes.mib(text).orElse(0);
        return mib >= LEAST_SIZE_MIB && mib <= MOST_SIZE_MIB
                ? ""
                : "a volume size must be from " + LEAST_SIZE_MIB + "MiB to " + MOST_SIZE_MIB / MIB_PER_TIB
                        + "TiB, written like 512MiB or 10GiB";
    }

    /** Parses a size that {@link #wrongSize} has accepted, in MiB. */
    public static int sizeMib(String text) {
        return (int) Sizes.mib(text).orElseThrow();
    }

    /** Whether a restore or a reset of the VM replaces the volume's data with {@link #content}. */
    public boolean rollsBack() {
        return content != null && !readOnly;
    }

    /** Returns a copy with another size in MiB. */
    public VolumeMount sized(int mib) {
        return new VolumeMount(name, path, readOnly, mib, content, was, replicated, dedup, populate);
    }

    /** Returns a copy whose initial content is {@code manifest}. */
    public VolumeMount now(String manifest) {
        return new VolumeMount(name, path, readOnly, sizeMib, manifest, was, replicated, dedup, populate);
    }

    /** Returns the mount as the user requested it, without saved content or a former name. */
    public VolumeMount asWanted() {
        return new VolumeMount(name, path, readOnly, sizeMib, null, null, replicated, dedup, populate);
    }

    /**
     * Returns the mount for a clone named {@code vm}. The clone gets its own copy of a writable volume and shares a
     * read-only one.
     */
    public VolumeMount of(String vm) {
        if (readOnly) {
            return this;
        }
        return new VolumeMount(
                shortened(vm + "." + name, MAX_NAME, text -> Blake3.hash(text.getBytes(StandardCharsets.UTF_8))
                        .hex()),
                path,
                false,
                sizeMib,
                content,
                was == null ? name : was,
                replicated,
                dedup,
                populate);
    }

    /** Returns a name of at most the maximum length. A longer one is cut, and ends with its hash. The CLI's JVM cannot run {@link Blake3}. */
    public static String shortened(String name) {
        return shortened(name, MAX_NAME);
    }

    /** Like {@link #shortened(String)}, with another limit. */
    public static String shortened(String name, int maxLength) {
        return shortened(name, maxLength, Sha256::of);
    }

    private static String shortened(String name, int maxLength, UnaryOperator<String> hash) {
        String end = "-" + hash.apply(name).substring(0, SHORT_DIGITS);
        return name.length() <= maxLength ? name : name.substring(0, maxLength - end.length()) + end;
    }

    /** Returns the name of a volume that belongs to a path of a VM. */
    public static String nameFor(String vm, String path) {
        String words = path.substring(1).replace('/', '-');
        String plain = words.toLowerCase(Locale.ROOT).replaceAll("[^a-z0-9_.-]", "_");
        boolean ambiguous = path.contains("-") || !plain.equals(words);
        return shortened(vm + "." + plain + (ambiguous ? "-" + Sha256.of(path).substring(0, SHORT_DIGITS) : ""));
    }

    /** Returns the same mount of another volume. */
    public VolumeMount named(String other) {
        return new VolumeMount(other, path, readOnly, sizeMib, content, was, replicated, dedup, populate);
    }

    /** Returns the mount of a copy of the volume, which the guest still knows by its first name. */
    public VolumeMount renamed(String other) {
        return new VolumeMount(
                other, path, readOnly, sizeMib, content, was == null ? name : was, replicated, dedup, populate);
    }

    /** Returns a copy whose flushed writes are stored on other hosts. */
    public VolumeMount withReplicas() {
        return new VolumeMount(name, path, readOnly, sizeMib, content, was, true, dedup, populate);
    }

    /** Whether two running VMs cannot have these mounts: a volume has one writer, or any number of readers. */
    public boolean excludes(VolumeMount other) {
        return name.equals(other.name) && !(readOnly && other.readOnly);
    }

    /** Returns the disk serial number by which the guest finds the volume. It has 20 characters, the virtio limit. */
    public String serial() {
        return "vol-"
                + Blake3.hash((was == null ? name : was).getBytes(StandardCharsets.UTF_8))
                        .hex()
                        .substring(0, SERIAL_DIGITS);
    }
}
