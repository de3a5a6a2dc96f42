package dev.stardust.chaos.lab;

import java.time.Duration;
import java.util.Optional;

/**
 * A test case that runs an unmodified Linux guest on Stardust's VMM. To add one, write a class in the package {@code
 * cases} and list it in {@code LinuxCases}.
 */
public interface LinuxCase {
    /** Lower-case letters, digits and dashes. */
    String name();

    /** The number of vCPUs of the case's largest guest. */
    default int vcpus() {
        return 1;
    }

    /**
     * The number of CPUs of the lab machine. One is usually enough, and safer: with two, an emulated CPU occasionally
     * runs code that the other has just modified. A case that needs more runs in a separate
     * lab machine.
     */
    default int labCpus() {
        return vcpus();
    }

    /**
     * The busybox shell commands that the guest runs after it prints INNER UP, and before it powers off. {@code load
     * MODULE} loads one of {@code LabInitramfs.GUEST_MODULES}.
     */
    default String guestCommands() {
        return "";
    }

    /** The case's timeout. */
    default Duration limit() {
        return Duration.ofMinutes(6);
    }

    /** The prefix of the note that holds the digest of {@code /data} on the root disk. */
    String DATA = "data ";

    /** Whether a guest has a root disk, which the host checks afterwards. */
    default boolean hasRoot() {
        return false;
    }

    /** Whether the guest agent boots the guest, from the same root disk and the agent's initramfs. */
    default boolean hasAgent() {
        return false;
    }

    /**
     * Whether the case uses node code (networks, cluster, workers). Such cases run in a separate lab machine with the
     * full class path.
     */
    default boolean hasNodeParts() {
        return false;
    }

    /** The boot loader of the CD to build for this case, if it needs one. */
    default Optional<CdLoader> cd() {
        return Optional.empty();
    }

    /** Whether the guests boot through a BIOS, which must then be copied into the lab machine. */
    default boolean needsBios() {
        return false;
    }

    /** Runs the host's side of the case: starts guests, and throws if a check fails. */
    void run(LabContext lab) throws Exception;
}
