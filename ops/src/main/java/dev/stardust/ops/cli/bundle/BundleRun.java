package dev.stardust.ops.cli.bundle;

import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.cluster.security.KeyEnvelope;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.DataDirectory;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.support.RunErrors;
import dev.stardust.ops.cli.support.Upload;
import dev.stardust.ops.resource.Bundles;
import dev.stardust.ops.resource.Bundles.Checked;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.vm.snapshot.bundle.BundleFile;
import dev.stardust.vm.snapshot.bundle.BundleKey;
import java.io.IOException;
import java.nio.file.Files;
import java.util.HexFormat;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiFunction;
import java.util.function.Function;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/**
 * Hands a bundle (.smolmachine file) to a node to run or import. The signer is printed before the bundle is used.
 */
public final class BundleRun {
    public static final String SUFFIX = ".smolmachine";

    @Mixin
    private PasswordOption password;

    @Option(
            names = "--trusted-only",
            description = "Reject a bundle or published image unless it is signed by a key in the node's"
                    + " trusted-signers file.")
    private boolean trustedOnly;

    // Set once the file has been opened.
    private String shown;
    private String key;
    private boolean hasRegions;

    private int seenRunning;

    /** The root hash of the bundle whose declarations were read locally, or null. */
    private String declaringRoot;

    private Bundles.Declared reported;

    /** Whether the argument names a bundle. A URL may end in a query string. */
    public static boolean isNamedBy(String word) {
        return word.endsWith(SUFFIX) || (word.contains(SUFFIX + "?") && BundleFile.isOnWeb(word));
    }

    /** Rejects the bundle options when no bundle is run. Ignoring them would give a false sense of security. */
    public void requireNone(boolean publishedImage) {
        if ((trustedOnly && !publishedImage) || password.given()) {
            throw new CliException(
                    CliException.USAGE,
                    "--trusted-only and --password-file apply only when you run a " + SUFFIX
                            + " bundle. --trusted-only also applies to the address of a published image");
        }
    }

    public boolean trustedOnly() {
        return trustedOnly;
    }

    /** Starts the bundle's VM. Settings that {@code vm} does not override stay as they were packed. */
    public Plan run(ApiClient client, String file, Map<String, Object> vm, Map<String, String> secrets) {
        return withBundle(
                client,
                file,
                (at, checked) -> RunErrors.withOptionNames(() -> Jobs.run(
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
                        this::reportEarlyStart)));
    }

    /** Reports on the second poll that shows a running VM, because the first may already be the final result. */
    private void reportEarlyStart(Plan soFar) {
        if (soFar.vms() != null && ++seenRunning == 2) {
            CliContext.current()
                    .err()
                    .println("stardust: the VM is running; the rest of " + shown + " is still loading");
        }
    }

    /** Imports the bundle as a snapshot and returns the snapshot's name. */
    public String importAsSnapshot(ApiClient client, String file, String name, Map<String, String> secrets) {
        return withBundle(client, file, (at, checked) -> Jobs.run(
                        client,
                        Bundles.IMPORT,
                        new Bundles.Import(at.path(), checked.root(), at.key(), trustedOnly, secrets, name),
                        checked.vm(),
                        state -> {})
                .name());
    }

    private <A> A withBundle(ApiClient client, String file, BiFunction<Bundles.File, Checked, A> use) {
        Function<String, A> ask = path -> {
            Bundles.File at = new Bundles.File(path, hasRegions ? sealedKey(client) : key);
            Checked checked = client.ask(Bundles.CHECK, at);
            if (declaringRoot != null && !declaringRoot.equals(checked.root())) {
                throw new CliException(CliException.CONFLICT, shown + " has changed since it was checked: try again");
            }
            reported = checked.declared();
            printSigner(shown, checked);
            return use.apply(at, checked);
        };
        // The node verifies the bundle anyway. A local check pays off only if the file must be uploaded.
        Optional<String> there = !BundleFile.isOnWeb(file)
                        && BundleFile.seemsPlain(CliContext.current().path(file))
                ? Upload.inPlace(client, CliContext.current().path(file))
                : Optional.empty();
        if (there.isPresent()) {
            shown = file;
            return ask.apply(there.get());
        }
        openLocally(file);
        return BundleFile.isOnWeb(file)
                ? ask.apply(file)
                : Upload.to(client, CliContext.current().path(file), null, ask);
    }

    /** Encrypts the bundle's key for the node, because it unlocks persistent memory and the connection may lack TLS. */
    private String sealedKey(ApiClient client) {
        try {
            return KeyEnvelope.sealKey(
                    HexFormat.of().parseHex(key),
                    client.ask(Bundles.OFFER, null).key());
        } catch (CliException e) {
            throw e.exitCode() != CliException.NOT_FOUND
                    ? e
                    : new CliException(
                            CliException.REFUSED,
                            shown
                                    + " has persistent memory, which the node's version does not support: upgrade the node");
        } catch (IOException e) {
            throw new CliException(CliException.REFUSED, "cannot send the key of " + shown + ": " + e.getMessage());
        }
    }

    /** Opens the bundle locally, to detect errors early and to ask for its password only once. */
    public void openLocally(String file) {
        if (shown != null) {
            return;
        }
        if (!BundleFile.isOnWeb(file)
                && !Files.isRegularFile(CliContext.current().path(file))) {
            throw new CliException(CliException.NOT_FOUND, "there is no file " + file + ": check the path");
        }
        try (BundleFile bundle = open(file)) {
            shown = bundle.toString();
            if (bundle.isEncrypted()) {
                BundleKey derived = bundle.key(password.read(shown));
                hasRegions = bundle.contents(derived).vm().hasRegions();
                key = derived.hex();
            }
        } catch (IOException e) {
            throw new CliException(CliException.REFUSED, e.getMessage());
        }
    }

    /** Reads what the bundle declares, without a node. */
    public Optional<Bundles.Declared> readDeclared(String file) {
        openLocally(file);
        try (BundleFile bundle = open(file)) {
            declaringRoot = bundle.root();
            return Optional.ofNullable(Bundles.Declared.of(
                    bundle.contents(key == null ? null : BundleKey.ofHex(key)).vm()));
        } catch (IOException e) {
            throw new CliException(CliException.REFUSED, e.getMessage());
        }
    }

    /** Returns the declarations that the node has reported during {@link #run}. */
    public Optional<Bundles.Declared> reportedDeclared() {
        return Optional.ofNullable(reported);
    }

    /** Opens a bundle by the path or URL that the user typed. */
    static BundleFile open(String file) throws IOException {
        return BundleFile.isOnWeb(file)
                ? BundleFile.open(file, new HttpAccess(CliContext.current().environment(), DataDirectory.defaultPath()))
                : BundleFile.open(CliContext.current().path(file));
    }

    private static void printSigner(String file, Checked checked) {
        String by = checked.signer() == null
                ? "not signed, so anyone could have created or modified it"
                : checked.known() == null
                        ? "signed by " + checked.signer() + ", a key that the node does not trust"
                        : "signed by " + Printable.of(checked.known());
        boolean trusted = checked.signer() != null && checked.known() != null;
        CliContext.current().err().println("stardust: " + (trusted ? "" : "warning: ") + file + ": " + by);
        checked.notes()
                .forEach(note -> CliContext.current().err().println("stardust: " + file + ": " + Printable.of(note)));
        CliContext.current().err().flush();
    }
}
