package dev.stardust.ops.cli.access;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.resource.Clusters;
import java.io.PrintWriter;
import picocli.CommandLine.Command;

/** Replaces one of the credentials that all hosts share. */
public abstract class RotateCommand extends ResultCommand<Clusters.Rotated> {
    abstract Clusters.Rotation rotation();

    abstract String outcome(Clusters.Rotated rotated);

    @Override
    protected Clusters.Rotated fetch(ApiClient client) {
        return client.ask(Clusters.ROTATE, rotation());
    }

    @Override
    protected void show(PrintWriter out, Clusters.Rotated rotated) {
        out.println(outcome(rotated));
        rotated.waiting()
                .forEach(host ->
                        out.println(host + " did not respond: it keeps the earlier one until its node rejoins"));
    }

    @Command(
            name = "rotate",
            mixinStandardHelpOptions = true,
            description = {
                "Replace the root token on all hosts.",
                "Copies of the token file, and the metrics token, stop working. Named tokens stay valid."
            },
            footer = "stardust token rotate")
    static final class RootToken extends RotateCommand {
        @Override
        Clusters.Rotation rotation() {
            return new Clusters.Rotation(true, false);
        }

        @Override
        String outcome(Clusters.Rotated rotated) {
            return "the hosts' token files have the new root token; 'stardust cluster metrics-token' prints the new metrics token";
        }
    }

    @Command(
            name = "rotate-ca",
            mixinStandardHelpOptions = true,
            description = {
                "Replace the cluster's certificate authority.",
                "VMs keep running. On other machines, run 'stardust login' again within 30 days. Other clients, such as curl and Prometheus, need the new authority.pem at once."
            },
            footer = "stardust cluster rotate-ca")
    public static final class Authority extends RotateCommand {
        @Override
        Clusters.Rotation rotation() {
            return new Clusters.Rotation(false, true);
        }

        @Override
        String outcome(Clusters.Rotated rotated) {
            return "the cluster has a new certificate authority. Copy authority.pem to curl, Prometheus and similar clients now. For stardust on other machines, run within 30 days, and before the next rotation:\n  stardust login HOST --fingerprint "
                    + rotated.fingerprint();
        }
    }
}
