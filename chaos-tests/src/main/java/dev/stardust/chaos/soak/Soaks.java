package dev.stardust.chaos.soak;

import dev.stardust.chaos.store.StoreSoak;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Callable;

/** Lists the subcommands of {@code stardust soak}. */
public final class Soaks {
    private Soaks() {}

    /** Returns the commands by name. */
    public static Map<String, Callable<Integer>> all() {
        Map<String, Callable<Integer>> all = new TreeMap<>();
        all.put("all", new PartsCommand.All());
        all.put("churn", new ChurnCommand());
        all.put("core", new PartsCommand.Core());
        all.put("hostile", new HostileCommand());
        all.put("kills", new KillsCommand());
        all.put("kvm", new KvmCommand());
        all.put("leases", new LeasesCommand());
        all.put("link", new LinkCommand());
        all.put("packages", new PackagesCommand());
        all.put("postgres", new PostgresCommand());
        all.put("store", new StoreSoak());
        all.put("upgrade", new UpgradeCommand());
        return all;
    }
}
