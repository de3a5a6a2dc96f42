package dev.stardust.vm.storage.bind;

import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.hypervisor.libc.ListeningSockets;
import dev.stardust.vm.network.PidFile;
import dev.stardust.vm.platform.Programs;
import dev.stardust.vm.spec.BindMount;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.device.SharedDirectory;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * Shares host directories with VMs by running one sandboxed virtiofsd per directory. Each process keeps running while
 * the node is down and exits with its VM. Methods block. Thread-safe.
 */
public final class SharedDirectories {
    private static final String TAG = "folder-";
    private static final String SOCKET = ".sock";
    private static final String PID = ".pid";

    private static final RetryPolicy START_WAIT = RetryPolicy.FAST.withinSeconds(20);

    /**
     * Bind-mounts $1 at $2 in a private mount namespace, read-only if $3 is ro, and runs the remaining arguments. Not
     * every virtiofsd can make submounts read-only itself. The private /run gives QEMU's virtiofsd a writable place for
     * its lock files that needs no cleanup. A file becomes the only entry of a read-only directory, which hides its siblings.
     */
    private static final String AT_PLACE =
            """
            set -e
            if [ -d "$1" ]; then
              mount --rbind "$1" "$2"
            else
              mount -t tmpfs -o mode=0755 tmpfs "$2"
              : >"$2/file"
              mount --bind "$1" "$2/file"
              mount -o remount,bind,ro "$2"
            fi
            if [ "$3" = ro ]; then
              while read -r _ _ _ _ at _; do
                at=$(printf %b "$at")
                case "$at" in "$2" | "$2"/*) mount -o remount,bind,ro "$at" ;; esac
              done </proc/self/mountinfo
            fi
            mount -t tmpfs tmpfs /run
            shift 3
            exec "$@"
            """;

    /** Returns the virtio-fs tag of a VM's host directory. */
    public static String tag(int index) {
        return TAG + index;
    }

    /** Returns the tag of a mounted directory, which stays the same when other directories are added or removed. */
    public static String tag(MachineOptions vm, BindMount directory) {
        return tag(
                vm.hardware() == null
                        ? vm.folders().indexOf(directory)
                        : vm.hardware().folders().get(directory.path()));
    }

    /** Returns the device that connects to the server of that tag. */
    public static SharedDirectory device(String tag) {
        return new SharedDirectory(tag, tag + SOCKET);
    }

    /** Starts serving one more directory for a running machine, which may have a DAX window. */
    public void add(Path vm, String tag, BindMount directory, boolean mapsLayers) throws IOException {
        start(Virtiofsd.find(), vm, tag, directory, mapsLayers);
    }

    /**
     * Starts serving these directories for a machine that is about to be created, replacing earlier servers.
     *
     * @param vm the VM's directory
     * @throws IOException with a message for the user; nothing is left behind
     */
    public List<SharedDirectory> serve(Path vm, List<BindMount> folders) throws IOException {
        stop(vm);
        if (folders.isEmpty()) {
            return List.of();
        }
        Virtiofsd program = Virtiofsd.find();
        List<SharedDirectory> served = new ArrayList<>();
        try {
            for (BindMount directory : folders) {
                String tag = tag(served.size());
                start(program, vm, tag, directory, false);
                served.add(device(tag));
            }
            return served;
        } catch (IOException | RuntimeException e) {
            stop(vm);
            throw e;
        }
    }

    /** Returns the directory or the file of a mount, which must exist. */
    public static Path source(BindMount mount) throws IOException {
        Path source = Path.of(mount.folder());
        String type = mount.file() == null ? "directory" : "file";
        if (!Files.exists(source)) {
            throw new IOException("the " + type + " " + source
                    + " does not exist on the VM's host, or the node cannot access it: create it first");
        }
        if (mount.file() == null ? !Files.isDirectory(source) : !Files.isRegularFile(source)) {
            throw new IOException(
                    source + " is not a " + type + ": a VM can share a directory, or a regular file with 'type: file'");
        }
        return source;
    }

    private static void start(Virtiofsd program, Path vm, String tag, BindMount mount, boolean mapsLayers)
            throws IOException {
        Path directory = source(mount);
        Path place = Files.createDirectories(vm.resolve(tag));
        Path socket = vm.resolve(tag + SOCKET);
        Files.deleteIfExists(socket);
        Path log = vm.resolve(tag + ".log");
        boolean root = ProcessUser.isRoot();
        // A new session, so that a Ctrl-C for the node does not reach it.
        List<String> command =
                new ArrayList<>(List.of(Programs.require("setsid", "util-linux").toString()));
        command.addAll(namespaces(root));
        command.addAll(List.of("sh", "-c", AT_PLACE, "sh"));
        command.addAll(List.of(directory.toString(), place.toString(), mount.readOnly() ? "ro" : "rw"));
        command.addAll(program.command(place, socket, root, mapsLayers));
        Process process = new ProcessBuilder(command)
                .redirectInput(Path.of("/dev/null").toFile())
                .redirectErrorStream(true)
                .redirectOutput(log.toFile())
                .start();
        Files.writeString(vm.resolve(tag + PID), process.pid() + "\n");
        Retry retry = START_WAIT.start();
        while (!ListeningSockets.has(socket)) {
            if (!process.isAlive() || !retry.pause()) {
                process.destroyForcibly();
                throw new IOException("cannot share the host directory " + directory + " with the guest: "
                        + Files.readString(log, StandardCharsets.ISO_8859_1).strip());
            }
        }
    }

    /** Root needs only a mount namespace. */
    private static List<String> namespaces(boolean root) throws IOException {
        Path unshare = Programs.require("unshare", "util-linux");
        return root
                ? List.of(unshare.toString(), "--mount")
                : new UserNamespaces(unshare, Path.of("/proc/sys")).command();
    }

    /** Stops a VM's virtiofsd processes and removes their files. */
    public void stop(Path vm) throws IOException {
        stopExcept(vm, List.of());
    }

    /** Like {@link #stop}, but keeps the servers of these tags. */
    public void stopExcept(Path vm, List<String> tags) throws IOException {
        if (!Files.isDirectory(vm)) {
            return;
        }
        try (DirectoryStream<Path> pids = Files.newDirectoryStream(vm, TAG + "*" + PID)) {
            for (Path pid : pids) {
                String tag = pid.getFileName().toString().replace(PID, "");
                if (tags.contains(tag)) {
                    continue;
                }
                PidFile.process(pid, "--socket-path=" + vm.resolve(tag + SOCKET))
                        .ifPresent(PidFile::end);
                Files.deleteIfExists(vm.resolve(tag + SOCKET));
                Files.deleteIfExists(pid);
            }
        }
    }
}
