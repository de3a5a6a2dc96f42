package dev.stardust.vm.spec;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.hypervisor.boot.BootModule;
import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.vm.platform.RunsIn;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;

/**
 * The boot configuration of a VM. Each file is a path on the hosts or a {@link StoredBootFile}.
 *
 * @param kernel absolute path of a kernel; null to boot from the CD, or the built-in test guest if there is no CD
 * @param initrd absolute path of an initial RAM disk, or null
 * @param args the kernel command line
 * @param protocol the boot protocol
 * @param isoEntry number, title or id of an entry in the CD's boot menu; null for the default entry
 * @param modules Multiboot modules; omitted from JSON when empty
 */
@RunsIn(BOTH)
public record Boot(
        String kernel,
        String initrd,
        String args,
        BootSpec.Protocol protocol,
        String isoEntry,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) List<Loaded> modules) {
    /** A Multiboot module: its absolute path and its command line. */
    public record Loaded(String path, String args) {}

    /** The maximum number of modules per VM. */
    public static final int MOST_MODULES = 16;

    /** The built-in test guest with an empty command line. */
    public static final Boot TEST_GUEST = of(null, "");

    /** Boots a kernel with the protocol that is detected from its file. */
    public static Boot of(String kernel, String args) {
        return new Boot(kernel, null, args, BootSpec.Protocol.AUTO, null);
    }

    public Boot {
        args = args == null ? "" : args;
        protocol = protocol == null ? BootSpec.Protocol.AUTO : protocol;
        modules = modules == null ? List.of() : List.copyOf(modules);
    }

    /** Creates a configuration without modules. */
    public Boot(String kernel, String initrd, String args, BootSpec.Protocol protocol, String isoEntry) {
        this(kernel, initrd, args, protocol, isoEntry, null);
    }

    /** Returns a copy with other modules. */
    public Boot withModules(List<Loaded> others) {
        return new Boot(kernel, initrd, args, protocol, isoEntry, others);
    }

    /** Returns a copy with another kernel and initrd. */
    public Boot withFiles(String kernelFile, String initrdFile) {
        return new Boot(kernelFile, initrdFile, args, protocol, isoEntry, modules);
    }

    /** Returns the kernel, initrd and module files that are set. */
    public List<String> files() {
        return Stream.concat(Stream.of(kernel, initrd), modules.stream().map(Loaded::path))
                .filter(Objects::nonNull)
                .toList();
    }

    /** Returns the files that are in the chunk store instead of on the hosts. */
    public List<StoredBootFile> storedFiles() {
        return files().stream()
                .flatMap(file -> StoredBootFile.named(file).stream())
                .toList();
    }

    /** Returns a copy in which {@code name} has been applied to every file name. */
    public Boot renamed(UnaryOperator<String> name) {
        return withFiles(kernel == null ? null : name.apply(kernel), initrd == null ? null : name.apply(initrd))
                .withModules(modules.stream()
                        .map(module -> new Loaded(name.apply(module.path()), module.args()))
                        .toList());
    }

    /** Returns a copy with {@code before} prepended to the command line. */
    public Boot withArgs(String before) {
        return new Boot(kernel, initrd, (before + " " + args).strip(), protocol, isoEntry, modules);
    }

    /** Converts this configuration to the hypervisor's type. */
    public BootSpec toBootSpec() {
        return new BootSpec(
                Path.of(kernel),
                initrd == null ? null : Path.of(initrd),
                args,
                protocol,
                modules.stream()
                        .map(module -> new BootModule(Path.of(module.path()), module.args()))
                        .toList());
    }
}
