package dev.stardust.ops.setup;

import dev.stardust.cluster.security.Authority;
import dev.stardust.cluster.security.Trust;
import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.ops.resource.Checks.Finding;
import dev.stardust.ops.setup.launch.DataDirectory;
import dev.stardust.ops.setup.launch.ServiceGroup;
import dev.stardust.ops.setup.launch.TokenFile;
import dev.stardust.vm.memory.persistent.SaveDevice;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.Leftovers;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;

/** Checks a node's data directory, which need not exist yet: permissions, free space and certificates. */
final class DataChecks {
    private static final long FULL_MIB = 256;
    private static final long LOW_MIB = 2048;

    private final Path data;
    private final Path token;
    private final Path key;

    DataChecks(NodeConfig config) {
        data = config.settings().data();
        token = config.tokenFile();
        key = data.resolve("authority.key");
    }

    List<Finding> all() throws IOException {
        List<Finding> findings = permissions(Path.of("/dev/shm"));
        findings.add(disk(existingAncestor().toFile().getUsableSpace() >> 20));
        findings.add(certificates(Instant.now()));
        findings.addAll(leftovers());
        findings.addAll(missingSaves());
        return findings;
    }

    List<Finding> leftovers() {
        return new Leftovers(data)
                .list().stream()
                        .map(
                                path -> Finding.warning(
                                        "leftovers",
                                        "the node cannot delete the unused " + path,
                                        "sudo lsattr -aR " + ShellText.quote(path)
                                                + "  # look for immutable files and mounts; the next start of the node tries again"))
                        .toList();
    }

    /** A running node also reports this among its tiers. Only the node's user can read the links. */
    List<Finding> missingSaves() throws IOException {
        return !Files.isReadable(DataLayout.memories(data))
                ? List.of()
                : SaveDevice.missingDevices(data).stream()
                        .map(path -> Finding.error(
                                "saves",
                                "the directory " + path + " with the saves of persistent memory is missing",
                                "sudo mount -a"))
                        .toList();
    }

    private Path existingAncestor() {
        Path path = data;
        while (!Files.exists(path)) {
            path = path.getParent();
        }
        return path;
    }

    List<Finding> permissions(Path sharedMemory) throws IOException {
        List<Finding> findings = new ArrayList<>();
        String user = System.getProperty("user.name");
        Path existing = existingAncestor();
        if (!Files.isDirectory(existing) || (!Files.isWritable(existing) && !SystemService.manages(data))) {
            // Changing the owner could take the directory from another user's node.
            findings.add(Finding.error(
                    "permissions",
                    "user " + user + " cannot write to the data directory " + data,
                    "export STARDUST_DATA=\"$HOME/stardust-data\" && stardust up"));
        }
        if (Files.exists(DataLayout.identity(data)) && DataDirectory.isExposed(data)) {
            findings.add(Finding.error(
                    "permissions",
                    "other users can read the data directory " + data,
                    "sudo chmod " + (ServiceGroup.owns(data) ? "o= " : "go= ") + ShellText.quote(data)));
        }
        if (Files.exists(token) && TokenFile.isExposed(token)) {
            findings.add(exposed(token));
        }
        if (Files.exists(key) && OwnerOnly.isExposed(key)) {
            findings.add(exposed(key));
        }
        if (!Files.isWritable(sharedMemory)) {
            findings.add(Finding.error(
                    "permissions",
                    sharedMemory + " is missing or not writable",
                    "sudo mount --mkdir -t tmpfs -o mode=1777 tmpfs " + sharedMemory));
        }
        if (findings.isEmpty()) {
            findings.add(Finding.ok("permissions", "the node can write its data, and other users cannot read it"));
        }
        return findings;
    }

    private static Finding exposed(Path secret) {
        return Finding.error(
                "permissions",
                "other users can read the secret " + secret,
                "sudo chmod 600 " + ShellText.quote(secret));
    }

    Finding disk(long freeMib) {
        String free = freeMib + " MiB free for " + data;
        String fix = "stardust prune  # or delete other files on that disk";
        if (freeMib < FULL_MIB) {
            return Finding.error("disk", "the disk is full: " + free, fix);
        }
        return freeMib < LOW_MIB ? Finding.warning("disk", "only " + free, fix) : Finding.ok("disk", free);
    }

    /** Checks only the CA, because a node issues its own certificate from the CA every day. */
    Finding certificates(Instant now) {
        if (!Files.exists(key)) {
            return Finding.ok("certificates", "none; the node does not use TLS");
        }
        if (!Files.isReadable(key)) {
            return Finding.warning(
                    "certificates",
                    "not checked: this user cannot read " + key,
                    "sudo stardust doctor --data " + ShellText.quote(data));
        }
        X509Certificate authority;
        try {
            authority = Authority.parse(Files.readString(key)).certificate();
        } catch (IOException e) {
            return Finding.error(
                    "certificates",
                    key + " is damaged; every other host of the cluster has a copy",
                    "sudo scp -p OTHER-HOST:" + ShellText.quote(key) + " " + ShellText.quote(key));
        }
        Instant from = authority.getNotBefore().toInstant();
        Instant until = authority.getNotAfter().toInstant();
        if (now.isBefore(from) || now.isAfter(until)) {
            return Finding.error(
                    "certificates",
                    "the cluster's CA is valid from " + from + " to " + until + ", but the clock shows " + now,
                    "sudo timedatectl set-ntp true");
        }
        Path copy = token.resolveSibling(TokenFile.AUTHORITY);
        return contains(copy, authority)
                ? Finding.ok("certificates", "the cluster's CA is valid until " + until)
                : Finding.error(
                        "certificates",
                        copy + " is not the cluster's CA certificate, so clients cannot use TLS",
                        "sudo sed -n '/BEGIN CERTIFICATE/,/END CERTIFICATE/p' " + ShellText.quote(key) + " | sudo tee "
                                + ShellText.quote(copy));
    }

    /** Compares keys, because a node reissues the CA certificate of an older version. */
    private static boolean contains(Path file, X509Certificate authority) {
        try {
            return Trust.certificates(file).stream()
                    .anyMatch(found -> found.getPublicKey().equals(authority.getPublicKey()));
        } catch (IOException | CertificateException e) {
            return false;
        }
    }
}
