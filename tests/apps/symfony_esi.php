<?php
// A small application on Symfony's HttpKernel, wired for ESI as FrameworkBundle does it.

require 'Symfony/Component/HttpKernel/autoload.php';

use Symfony\Component\EventDispatcher\EventDispatcher;
use Symfony\Component\HttpFoundation\{Request, RequestStack, Response};
use Symfony\Component\HttpKernel\{HttpKernel, KernelEvents, UriSigner};
use Symfony\Component\HttpKernel\Controller\{ControllerReference, ControllerResolver};
use Symfony\Component\HttpKernel\Event\RequestEvent;
use Symfony\Component\HttpKernel\EventListener\{FragmentListener, ResponseListener, SurrogateListener};
use Symfony\Component\HttpKernel\Fragment\{EsiFragmentRenderer, FragmentHandler, InlineFragmentRenderer};
use Symfony\Component\HttpKernel\HttpCache\Esi;

final class Site
{
    public const ROUTES = [
        '/' => 'Site::page',
        '/menu' => 'Site::menu',
        '/news' => 'Site::news',
        '/headline' => 'Site::headline',
        '/account' => 'Site::account',
    ];

    public static FragmentHandler $fragments;

    public function page(): Response
    {
        $menu = self::esi('/menu?section=caf%C3%A9&depth=2', ['comment' => 'the menu']);
        $account = self::esi('/account');
        $news = self::esi('/news', ['alt' => '/menu', 'ignore_errors' => true]);
        $weather = self::esi(new ControllerReference('Site::weather', ['city' => 'São Paulo']));

        return self::shared('page,article-10', <<<HTML
            <!DOCTYPE html>
            <title>Grüße aus 東京 🐟</title>
            <!-- An ordinary comment stays. -->
            <nav>$menu</nav>$account
            <esi:remove><a href="/news">Only without ESI</a></esi:remove>
            <!--esi <p>Only with ESI: ½</p> $weather -->
            <main>«{$news}»</main>

            HTML);
    }

    public function menu(Request $request): Response
    {
        ['section' => $section, 'depth' => $depth] = $request->query->all();

        return self::shared('menu', htmlspecialchars("Menu of $section, $depth levels"));
    }

    public function news(): Response
    {
        return self::shared('news', '<h1>Новости</h1>'.self::esi('/headline')."\n");
    }

    public function headline(): Response
    {
        return self::shared('news,article-1', '<h2>'.file_get_contents('headline.txt').'</h2>');
    }

    /** Has no route: only a signed `/_fragment` URL reaches it. */
    public function weather(string $city): Response
    {
        return self::shared('weather', "<aside>$city: 28 °C</aside>");
    }

    public function account(Request $request): Response
    {
        $name = htmlspecialchars($request->cookies->get('PHPSESSID', 'guest'));

        return (new Response("<p>Hello, $name</p>"))->setPrivate();
    }

    /** Twig's `render_esi`. */
    private static function esi(string|ControllerReference $source, array $options = []): string
    {
        return self::$fragments->render($source, 'esi', $options);
    }

    private static function shared(string $tags, string $html): Response
    {
        return (new Response($html, 200, ['X-Cache-Tags' => $tags]))->setSharedMaxAge(3600);
    }
}

[$events, $stack, $esi] = [new EventDispatcher(), new RequestStack(), new Esi()];
$signer = new UriSigner('secret of the test');
$kernel = new HttpKernel($events, new ControllerResolver(), $stack);
$renderer = new EsiFragmentRenderer($esi, new InlineFragmentRenderer($kernel, $events), $signer);
Site::$fragments = new FragmentHandler($stack, [$renderer], true);

$events->addSubscriber(new FragmentListener($signer));
$events->addSubscriber(new SurrogateListener($esi));
$events->addSubscriber(new ResponseListener('UTF-8'));
$events->addListener(KernelEvents::REQUEST, function (RequestEvent $event) {
    $request = $event->getRequest();
    if ($controller = Site::ROUTES[$request->getPathInfo()] ?? null) {
        $request->attributes->set('_controller', $controller);
    }
});

// Fragments that Symfony renders inline do not pass here.
$request = Request::createFromGlobals();
file_put_contents('requests.log', $request->getPathInfo()."\n", FILE_APPEND | LOCK_EX);
$kernel->handle($request)->send();
