package dev.stardust.ops.cli;

import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.ops.resource.Bundles;
import dev.stardust.ops.resource.Bundles.Checked;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.vm.bundle.BundleFile;
import java.io.IOException;
import java.nio.file.Files;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiFunction;
import java.util.function.Function;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** A bundle that is given to a node, and whose signer is told before anything comes of it. */
final class BundleRun {
    static final String SUFFIX = ".smolmachine";

    @Mixin
    private PasswordOption password;

    @Option(
            names = "--trusted-only",
            description = "refuse a .smolmachine file that nobody signed whom the node trusts")
    private boolean trustedOnly;

    // Of the file, once it was looked at.
    private String shown;
    private String key;

    private int seenRunning;

    /** Whether that names one; an address may have a query behind it. */
    static boolean isNamedBy(String word) {
        return word.endsWith(SUFFIX) || (word.contains(SUFFIX + "?") && BundleFile.isOnWeb(word));
    }

    /** Refuses these where no file is started: whoever gives them relies on them. */
    void requireNone() {
        if (trustedOnly || password.given()) {
            throw new CliException(
                    CliException.USAGE, "--trusted-only and --password-file are for a " + SUFFIX + " file that is run");
        }
    }

    /** Starts its VM; what is not asked for is as it was packed. */
    Plan run(ApiClient client, String file, Map<String, Object> vm, Map<String, String> secrets) {
        return given(
                client,
                file,
                (at, checked) -> TypedWords.told(() -> Jobs.run(
                        client,
                        Bundles.RUN,
                        new Bundles.Run(
                                at.path(),
                                checked.root(),
                                at.key(),
                                trustedOnly,
                                secrets,
                                ApiClient.JSON.valueToTree(vm)),
                        checked.vm(),
                        this::tellEarly)));
    }

    /** The first such plan may be the job's last word. */
    private void tellEarly(Plan soFar) {
        if (soFar.vms() != null && ++seenRunning == 2) {
            CliContext.current().err().println("stardust: its VM runs; the rest of " + shown + " is still being read");
        }
    }

    /** Keeps it as a snapshot; gives that one's name. */
    String keep(ApiClient client, String file, String name, Map<String, String> secrets) {
        return given(client, file, (at, checked) -> Jobs.run(
                        client,
                        Bundles.IMPORT,
                        new Bundles.Import(at.path(), checked.root(), at.key(), trustedOnly, secrets, name),
                        checked.vm(),
                        state -> {})
                .name());
    }

    private <A> A given(ApiClient client, String file, BiFunction<Bundles.File, Checked, A> use) {
        Function<String, A> ask = path -> {
            Bundles.File at = new Bundles.File(path, key);
            Checked checked = client.ask(Bundles.CHECK, at);
            tell(shown, checked);
            return use.apply(at, checked);
        };
        // A node checks all of it anyway; to do so here first pays only where the file is to be sent.
        Optional<String> there = !BundleFile.isOnWeb(file)
                        && BundleFile.seemsPlain(CliContext.current().path(file))
                ? Upload.inPlace(client, CliContext.current().path(file))
                : Optional.empty();
        if (there.isPresent()) {
            shown = file;
            return ask.apply(there.get());
        }
        look(file);
        return BundleFile.isOnWeb(file)
                ? ask.apply(file)
                : Upload.to(client, CliContext.current().path(file), null, ask);
    }

    /** What is wrong with a file is found before anything is done for it; its password is asked for once. */
    void look(String file) {
        if (shown != null) {
            return;
        }
        if (!BundleFile.isOnWeb(file)
                && !Files.isRegularFile(CliContext.current().path(file))) {
            throw new CliException(CliException.NOT_FOUND, "there is no file " + file + ": check the path");
        }
        try (BundleFile bundle = open(file)) {
            shown = bundle.toString();
            key = bundle.isEncrypted() ? bundle.key(password.read(shown)).hex() : null;
        } catch (IOException e) {
            throw new CliException(CliException.REFUSED, e.getMessage());
        }
    }

    /** Opens a bundle by the path or URL that the user typed. */
    static BundleFile open(String file) throws IOException {
        return BundleFile.isOnWeb(file)
                ? BundleFile.open(file, new HttpAccess(CliContext.current().environment(), DataFolder.defaultPath()))
                : BundleFile.open(CliContext.current().path(file));
    }

    private static void tell(String file, Checked checked) {
        String by = checked.signer() == null
                ? "nobody signed it: anybody may have made or changed it"
                : checked.known() == null
                        ? "signed by " + checked.signer() + ", whom the node does not know"
                        : "signed by " + Printable.of(checked.known());
        CliContext.current().err().println("stardust: " + file + ": " + by);
        checked.notes()
                .forEach(note -> CliContext.current().err().println("stardust: " + file + ": " + Printable.of(note)));
        CliContext.current().err().flush();
    }
}
