package dev.stardust.vm.spec;

import com.fasterxml.jackson.annotation.JsonIgnore;
import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.regex.Pattern;

/**
 * One use of a cluster secret by a VM: a file in {@code /run/secrets}, a file or directory at any path, or else a variable's
 * value or an argument.
 *
 * @param secret the secret's name
 * @param version the version of its value; null until the VM is resolved, unless the deployment file names one
 * @param name the name of the file in {@code /run/secrets}, or null
 * @param file where and how it is mounted in the guest, or null
 * @param variables true if the value lists variables as NAME=VALUE, otherwise null
 */
@JsonInclude(JsonInclude.Include.NON_NULL)
public record SecretUse(String secret, String version, String name, GuestFile file, Boolean variables) {
    /** The placeholder of a variable whose value is in the secret that lists {@link #variables}. */
    public static final String FROM_VARIABLES = "{envFrom}";

    public static final Pattern NAME = Pattern.compile("[A-Za-z0-9_][A-Za-z0-9._-]{0,127}");
    public static final String NAME_RULE = "1 to 128 letters, digits, '.', '_' or '-'";
    public static final int VERSION_DIGITS = 12;

    /** Matches a name with a version. */
    public static final Pattern VERSIONED = Pattern.compile(NAME.pattern() + "@[0-9a-f]{" + VERSION_DIGITS + "}");

    static final Pattern REFERENCE = Pattern.compile(VERSIONED.pattern() + "|" + NAME.pattern());

    /**
     * Where a value is mounted. The mode and the owner apply to a file; those in a directory are kept.
     *
     * @param keptIn the mount point of the volume that keeps the guest's writes to the file; null for a read-only copy in memory
     * @param readOnly true if this VM only reads the file in that volume, otherwise null
     */
    @JsonInclude(JsonInclude.Include.NON_NULL)
    public record GuestFile(String path, int mode, int uid, int gid, String keptIn, Boolean readOnly) {}

    /** Creates a use of a single value. */
    public SecretUse(String secret, String version, String name, GuestFile file) {
        this(secret, version, name, file, null);
    }

    SecretUse ofVariables() {
        return new SecretUse(secret, version, null, null, true);
    }

    /** Parses a match of {@link #REFERENCE}. */
    static SecretUse of(String reference, String name, GuestFile file) {
        String[] parts = reference.split("@", 2);
        return new SecretUse(parts[0], parts.length == 1 ? null : parts[1], name, file);
    }

    public SecretUse at(String otherVersion) {
        return new SecretUse(secret, otherVersion, name, file, variables);
    }

    /** Returns the name with the version. */
    public String key() {
        return secret + "@" + version;
    }

    /** Whether the value takes the place of a variable's value or of an argument. */
    public boolean replacesText() {
        return name == null && file == null;
    }

    /** Whether the value is only the source of a file that a volume keeps. */
    @JsonIgnore
    public boolean isKeptInVolume() {
        return file != null && file.keptIn() != null;
    }

    /** Returns the text that stands for the value in a {@link Workload}, which is also what users see. */
    public String placeholder() {
        return "{secret: " + secret + "}";
    }
}
