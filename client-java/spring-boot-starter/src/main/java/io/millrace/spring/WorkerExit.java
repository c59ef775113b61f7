package io.millrace.spring;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.jar.Attributes;
import java.util.jar.JarFile;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.AutoConfigurationPackages;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.util.ClassUtils;

/**
 * Ends an application without a web server once its last listener has failed. It has no health
 * endpoint. Left alone, it would exit with 0, or a thread pool would keep it alive without work.
 */
record WorkerExit(ConfigurableApplicationContext context) {

  private static final Logger LOG = LoggerFactory.getLogger(WorkerExit.class);
  private static final long CHECK_MILLIS = 200;
  private static final String BOOT_LAUNCHER_PACKAGE = "org.springframework.boot.loader";

  /**
   * Exits if the listeners have failed. If the process was started for other code, such as a test
   * runner, this first waits until the main thread has ended.
   */
  synchronized void exitIf(BooleanSupplier failed) throws InterruptedException {
    boolean ownsProcess =
        ownsProcess(
            System.getProperty("sun.java.command", ""), System.getProperty("java.class.path", ""));
    for (Thread thread : Thread.getAllStackTraces().keySet()) {
      while (!ownsProcess
          && thread.getName().equals("main")
          && thread.isAlive()
          && failed.getAsBoolean()) {
        thread.join(CHECK_MILLIS);
      }
    }
    if (failed.getAsBoolean()) {
      LOG.error("Exiting, because the last listener has failed (millrace.exit-on-failure)");
      System.exit(SpringApplication.exit(context, () -> 1));
    }
  }

  /**
   * Returns whether the main class of the process is in the application's packages, or is the
   * launcher of an executable jar.
   *
   * @param command the main class or jar, followed by the arguments
   */
  boolean ownsProcess(String command, String classPath) {
    List<String> packages = new ArrayList<>(List.of(BOOT_LAUNCHER_PACKAGE));
    if (AutoConfigurationPackages.has(context.getBeanFactory())) {
      packages.addAll(AutoConfigurationPackages.get(context.getBeanFactory()));
    }
    String mainPackage = ClassUtils.getPackageName(mainClassOf(command, classPath)) + ".";
    return packages.stream().anyMatch(name -> mainPackage.startsWith(name + "."));
  }

  /** With {@code java -jar}, the class path is that jar. Its name may contain spaces. */
  private static String mainClassOf(String command, String classPath) {
    if (classPath.isEmpty() || !(command + " ").startsWith(classPath + " ")) {
      String main = command.split(" ", 2)[0];
      return main.substring(main.indexOf('/') + 1); // The name of a module may precede it.
    }
    try (var jar = new JarFile(classPath)) {
      return jar.getManifest().getMainAttributes().getValue(Attributes.Name.MAIN_CLASS);
    } catch (IOException e) {
      LOG.warn("Failed to read the main class of {}: {}", classPath, e.toString());
      return "";
    }
  }
}
