#!/usr/bin/env bash
# Runs Error Prone on all Java sources, and writes no classes. One run of javac checks all modules, because each further
# run would load and compile Error Prone again.
set -euo pipefail
cd "$(dirname "$0")/.."

mvn -B -q -N -Plint dependency:build-classpath -DincludeScope=runtime -Dmdep.outputFile=target/error-prone.classpath
# Without the compile phase, Maven would look for the project's own modules in its repository.
mvn -B -q -Denforcer.skip -Dexec.skip -Dmaven.main.skip -Dmaven.resources.skip compile \
  dependency:build-classpath -DexcludeGroupIds=dev.stardust -Dmdep.outputFile=target/libraries.classpath
libraries=$(paste -d: {ops,*}/target/libraries.classpath | tr : '\n' | awk '!seen[$0]++' | paste -sd:)
find ./src/test/java ./*/src/{main,test}/java -name '*.java' | sort >target/error-prone.sources
mapfile -t access < <(tr ' ' '\n' <.mvn/jvm.config | grep -e '^--add-')

"${JAVA_HOME:+$JAVA_HOME/bin/}javac" -J-XX:+UseSerialGC -J-Xms1g -J-Xmx3g "${access[@]/#/-J}" \
  --release 17 -encoding UTF-8 -parameters -proc:none -Xmaxwarns 200 -Werror \
  -cp "$libraries" -processorpath "$(<target/error-prone.classpath)" -d target/error-prone \
  -XDcompilePolicy=simple --should-stop=ifError=FLOW --should-stop=ifNoError=FLOW -XDaddTypeAnnotationsToSymbol=true \
  '-Xplugin:ErrorProne -Xep:ArrayRecordComponent:OFF -Xep:StringSplitter:OFF' @target/error-prone.sources
