package dev.stardust.vm.storage.bind;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Creates the user namespace in which a node without root serves a host directory, or explains why the host forbids it.
 */
final class UserNamespaces {
    private static final List<Restriction> RESTRICTIONS = List.of(
            new Restriction("user.max_user_namespaces", "0", "15000", "the kernel allows none"),
            new Restriction("kernel.unprivileged_userns_clone", "0", "1", "the kernel allows them only to root"),
            // The default since Ubuntu 24.04.
            new Restriction("kernel.apparmor_restrict_unprivileged_userns", "1", "0", "AppArmor restricts them"));

    private final Path unshare;
    private final Path sysctls;

    private record Restriction(String sysctl, String forbids, String allows, String reason) {}

    /** @param sysctls {@code /proc/sys} */
    UserNamespaces(Path unshare, Path sysctls) {
        this.unshare = unshare;
        this.sysctls = sysctls;
    }

    /**
     * The command prefix that runs a program as root of new user and mount namespaces. That root is the node's user on the
     * host. Other users are mapped to the ranges in /etc/subuid, if the node's user has any.
     *
     * @throws IOException with the remedy, if the host forbids such namespaces
     */
    List<String> command() throws IOException {
        List<String> allUsers = List.of(unshare.toString(), "--user", "--map-root-user", "--map-auto", "--mount");
        if (failure(allUsers).isEmpty()) {
            return allUsers;
        }
        List<String> rootOnly = List.of(unshare.toString(), "--user", "--map-root-user", "--mount");
        Optional<String> failure = failure(rootOnly);
        if (failure.isPresent()) {
            throw new IOException(
                    "cannot share a host directory: a node without root needs a user namespace for it, and "
                            + remedy(failure.get()));
        }
        return rootOnly;
    }

    private String remedy(String failure) throws IOException {
        for (Restriction restriction : RESTRICTIONS) {
            Path file = sysctls.resolve(restriction.sysctl().replace('.', '/'));
            if (Files.isReadable(file) && read(file).equals(restriction.forbids())) {
                String setting = restriction.sysctl() + "=" + restriction.allows();
                return restriction.reason() + " on this host. Run the node as root, or allow them for all users: echo "
                        + setting + " | sudo tee /etc/sysctl.d/60-stardust-userns.conf && sudo sysctl -w " + setting;
            }
        }
        return "creating one failed (" + failure + "). Run the node as root, or use a volume instead";
    }

    /** In one read: a numeric sysctl returns nothing at any offset but 0, and readString starts with a single byte. */
    private static String read(Path sysctl) throws IOException {
        return String.join("", Files.readAllLines(sysctl)).strip();
    }

    private static Optional<String> failure(List<String> prefix) throws IOException {
        List<String> trial = new ArrayList<>(prefix);
        trial.add("true");
        Process process = new ProcessBuilder(trial).redirectErrorStream(true).start();
        try {
            String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8).strip();
            return process.waitFor() == 0 ? Optional.empty() : Optional.of(output);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted while creating a user namespace", e);
        } finally {
            process.destroyForcibly();
        }
    }
}
