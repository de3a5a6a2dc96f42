package dev.stardust.ops.cli.deploy;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.compose.StoredValue;
import dev.stardust.ops.compose.Translation;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

@Command(
        name = "convert",
        mixinStandardHelpOptions = true,
        description = {
            "Print the deployment file that a Compose file stands for.",
            "It needs no node. Values from variables and files appear as references to secrets."
        },
        footer = {"stardust convert", "stardust convert --set-secrets compose.yaml > shop.yaml"})
public final class ConvertCommand implements Callable<Integer> {
    @Mixin
    private NodeOptions node;

    @Mixin
    private DeployFiles files;

    @Option(names = "--name", paramLabel = "NAME", description = "Name the deployment (default: the project's name).")
    private String name;

    @Option(
            names = "--set-secrets",
            description = "Also store the values in the cluster, as 'stardust secret set' does.")
    private boolean setsSecrets;

    @Override
    public Integer call() throws IOException {
        DeployFiles.Source source = files.read(name);
        Translation compose = source.compose();
        if (compose == null) {
            throw new CliException(
                    CliException.USAGE,
                    source.file() + " is not a Compose file, because it has no 'services': deploy it as it is");
        }
        PrintStream err = CliContext.current().err();
        if (setsSecrets) {
            ApiClient client = node.client();
            Set<String> notes = new LinkedHashSet<>();
            for (StoredValue value : compose.values()) {
                notes.addAll(SecretCommand.set(client, value.name(), value.read(), value.directory())
                        .notes());
            }
            notes.forEach(note -> err.println(Printable.of(note)));
        } else if (!compose.values().isEmpty()) {
            err.println("the file refers to secrets: store their values with 'stardust convert --set-secrets'");
        }
        compose.boundVolumes().forEach((volume, bound) -> {
            if (bound.used() && !bound.isFile()) {
                err.println(Printable.of(
                        "before you deploy the printed file, fill its volume: stardust volume import --size 1TiB "
                                + volume + " " + bound.path()));
            }
        });
        CliContext.current().rawOut().write(compose.text().getBytes(StandardCharsets.UTF_8));
        return 0;
    }
}
